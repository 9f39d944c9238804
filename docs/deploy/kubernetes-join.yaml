# Three members that use membership.Join. Put your own image below. docs/operations/clusters.md says what is untested.
#
#   kubectl create secret generic shop --from-literal=secret="$(openssl rand -hex 32)" --from-literal=token="$(openssl rand -hex 16)"
#   kubectl apply -f kubernetes-join.yaml
#
# A member starts like this, and on SIGTERM calls node.Shutdown with a deadline of 25 s:
#
#   node, err := actors.Start(system, actors.Config{
#     Rails:      []rail.Binding{rail.TCP(net.JoinHostPort(os.Getenv("POD_IP"), "7400"))},
#     Secret:     []byte(os.Getenv("RAILYARD_SECRET")),
#     Admin:      net.JoinHostPort(os.Getenv("POD_IP"), "7480"),
#     AdminToken: os.Getenv("RAILYARD_TOKEN"),
#     Setup: func(node *actors.Node) (err error) {
#       seeds := discovery.DNS{Name: os.Getenv("SEEDS"), Port: 7400}
#       c, err = membership.Join(node, "shop", membership.Config{Seeds: seeds, Quorum: 2}, cluster.WithKinds(kinds...))
#       return err
#     },
#   })
apiVersion: v1
kind: Service
metadata:
  name: shop-members
spec:
  clusterIP: None
  # No member is ready before it has found another.
  publishNotReadyAddresses: true
  selector: {app: shop}
  ports:
    - {name: rails, port: 7400}
---
# A Deployment would start a pod while the old one is still leaving.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: shop
spec:
  replicas: 3
  serviceName: shop-members
  # By default the second pod would wait for the first to be ready, which needs a quorum. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: shop}
  template:
    metadata:
      labels: {app: shop}
    spec:
      terminationGracePeriodSeconds: 30
      automountServiceAccountToken: false
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: shop}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65534
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: shop
          image: example.com/shop:1
          ports:
            - {name: rails, containerPort: 7400}
            - {name: admin, containerPort: 7480}
          # Do not use /ready as a liveness probe: a lost quorum would restart the members that are left.
          readinessProbe:
            httpGet: {path: /ready, port: admin}
            periodSeconds: 2
          env:
            - name: SEEDS
              value: shop-members
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
            - name: RAILYARD_SECRET
              valueFrom:
                secretKeyRef: {name: shop, key: secret}
            - name: RAILYARD_TOKEN
              valueFrom:
                secretKeyRef: {name: shop, key: token}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
---
# Draining hosts takes one member at a time, which keeps the quorum.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: shop
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: shop}
