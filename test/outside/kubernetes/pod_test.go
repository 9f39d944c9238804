//go:build kubernetes && linux

package kubernetes

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	authentication "k8s.io/api/authentication/v1"
	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// pod is one replica, and the process of its container.
type pod struct {
	*core.Pod
	server  *server
	ip      string
	process *os.Process
	in      io.Writer
	out     *bufio.Scanner
}

func (p *pod) address() string {
	return fmt.Sprint(p.ip, ":", p.Spec.Containers[0].Ports[0].ContainerPort)
}

// createPod does the work of the Deployment's controllers.
func (s *server) createPod(t *testing.T, i int) *pod {
	deployment, err := s.AppsV1().Deployments(namespace).Get(t.Context(), name, meta.GetOptions{})
	require.NoError(t, err)
	template := deployment.Spec.Template
	template.GenerateName = name + "-"
	return s.createPodFrom(t, template, i)
}

func (s *server) createPodFrom(t *testing.T, template core.PodTemplateSpec, i int) *pod {
	created, err := s.CoreV1().Pods(namespace).Create(t.Context(), &core.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec},
		meta.CreateOptions{})
	require.NoError(t, err)
	return &pod{Pod: created, server: s, ip: fmt.Sprint("127.77.33.", 1+i)}
}

func (p *pod) token(t *testing.T) string {
	request := &authentication.TokenRequest{Spec: authentication.TokenRequestSpec{
		BoundObjectRef: &authentication.BoundObjectReference{APIVersion: "v1", Kind: "Pod", Name: p.Name, UID: p.UID},
	}}
	accounts := p.server.CoreV1().ServiceAccounts(namespace)
	issued, err := accounts.CreateToken(t.Context(), p.Spec.ServiceAccountName, request, meta.CreateOptions{})
	require.NoError(t, err)
	return issued.Status.Token
}

// environment resolves the container's variables, as the kubelet does.
func (p *pod) environment(t *testing.T) []string {
	env := []string{"KUBERNETES_SERVICE_HOST=127.0.0.1", "KUBERNETES_SERVICE_PORT=" + p.server.port}
	fields := map[string]string{"status.podIP": p.ip, "metadata.namespace": p.Namespace}
	for _, v := range p.Spec.Containers[0].Env {
		if v.ValueFrom == nil {
			env = append(env, v.Name+"="+v.Value)
		} else if from := v.ValueFrom.SecretKeyRef; from != nil {
			secret, err := p.server.CoreV1().Secrets(namespace).Get(t.Context(), from.Name, meta.GetOptions{})
			require.NoError(t, err)
			require.Contains(t, secret.Data, from.Key)
			env = append(env, v.Name+"="+string(secret.Data[from.Key]))
		} else {
			env = append(env, v.Name+"="+fields[v.ValueFrom.FieldRef.FieldPath])
		}
	}
	return env
}

// run starts the container's process in namespaces of its own, and reports it ready.
func (p *pod) run(t *testing.T) {
	cmd := exec.Command(os.Args[0], "member")
	cmd.Env = append(p.environment(t), "TEST_HOSTNAME="+p.Name, "TEST_TOKEN="+p.token(t), "TEST_CA="+string(p.server.ca),
		"TEST_STORE="+os.Getenv("TEST_STORE"), "TEST_DNS="+os.Getenv("TEST_DNS"))
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNS | syscall.CLONE_NEWUTS,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
	}
	var err error
	p.in, err = cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	start(t, cmd)
	p.process, p.out = cmd.Process, bufio.NewScanner(out)
	p.report(t, true)
}

func (p *pod) report(t *testing.T, ready bool) {
	status := fmt.Sprintf(`{"status": {"phase": "Running", "podIP": %q, "podIPs": [{"ip": %[1]q}],
		"containerStatuses": [{"name": %q, "ready": %t}]}}`, p.ip, p.Spec.Containers[0].Name, ready)
	pods := p.server.CoreV1().Pods(namespace)
	_, err := pods.Patch(t.Context(), p.Name, types.MergePatchType, []byte(status), meta.PatchOptions{}, "status")
	require.NoError(t, err)
}

// ask sends a command to the member, and returns its reply.
func (p *pod) ask(t *testing.T, command, argument string) string {
	_, err := fmt.Fprintln(p.in, command, argument)
	require.NoError(t, err)
	require.True(t, p.out.Scan(), "%s has exited", p.Name)
	return p.out.Text()
}
