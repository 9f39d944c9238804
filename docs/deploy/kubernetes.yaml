# A protoactor cluster over rails, with the Kubernetes provider. Put your own image below. docs/start/protoactor.md has the rules.
#
#   kubectl create secret generic shop --from-literal=secret="$(openssl rand -hex 32)"
#   kubectl apply -f kubernetes.yaml
#
# A member starts its node at the address of its pod:
#
#   node, err := actors.Start(system, actors.Config{
#     Rails:  []rail.Binding{rail.TCP(os.Getenv("POD_IP") + ":7400")},
#     Secret: []byte(os.Getenv("RAILYARD_SECRET")),
#   })
#
# The provider stores a member's ID in a label of its pod, which a restarted container would inherit. So the member deletes that label
# before it calls k8s.New and StartMember:
#
#   config, err := rest.InClusterConfig()
#   pod, err := os.Hostname()
#   reset := fmt.Appendf(nil, `{"metadata": {"labels": {%q: null, %q: null}}}`, k8s.LabelCluster, k8s.LabelMemberID)
#   pods := kubernetes.NewForConfigOrDie(config).CoreV1().Pods(os.Getenv("POD_NAMESPACE"))
#   _, err = pods.Patch(ctx, pod, types.MergePatchType, reset, meta.PatchOptions{})
apiVersion: v1
kind: ServiceAccount
metadata:
  name: shop
---
# A member reads and labels its own pod, and watches the others. RBAC cannot limit patch to a pod's own name, so give the cluster a
# namespace of its own.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: shop
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [get, watch, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: shop
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: shop
subjects:
  - kind: ServiceAccount
    name: shop
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
spec:
  replicas: 3
  selector:
    matchLabels: {app: shop}
  template:
    metadata:
      labels: {app: shop}
    spec:
      serviceAccountName: shop
      securityContext:
        runAsNonRoot: true
        runAsUser: 65534
        seccompProfile: {type: RuntimeDefault}
      containers:
        # Add no readiness probe, to this container or another: a member that is unready once is never admitted again.
        - name: shop
          image: example.com/shop:1
          ports:
            - {name: rails, containerPort: 7400}
          env:
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef: {fieldPath: metadata.namespace}
            - name: RAILYARD_SECRET
              valueFrom:
                secretKeyRef: {name: shop, key: secret}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
