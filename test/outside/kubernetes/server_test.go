//go:build kubernetes && linux

package kubernetes

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	core "k8s.io/api/core/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
)

const (
	patience  = 2 * time.Minute
	namespace = "shop"
	name      = "shop" // of the cluster and its objects
)

// server is a running API server, and its administrator's client.
type server struct {
	*kubernetes.Clientset
	port string
	ca   []byte
}

// start runs a program until the test ends, and shows the end of its log if the test fails.
func start(t *testing.T, cmd *exec.Cmd) {
	var log bytes.Buffer
	cmd.Stderr = &log
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = new(syscall.SysProcAttr)
	}
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
	require.NoError(t, cmd.Start(), "the package's documentation lists what it needs")
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have exited
		if err := cmd.Wait(); t.Failed() {
			t.Logf("%s: %v\n%s", cmd.Path, err, log.Bytes()[max(0, log.Len()-3000):])
		}
	})
}

func freePort(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, l.Close())
	return fmt.Sprint(l.Addr().(*net.TCPAddr).Port)
}

func startServer(t *testing.T) *server {
	dir, token, s := t.TempDir(), rand.Text(), &server{port: freePort(t)}
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	keyFile, tokenFile := filepath.Join(dir, "accounts.key"), filepath.Join(dir, "tokens.csv")
	encoded := pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})
	require.NoError(t, os.WriteFile(keyFile, encoded, 0o600))
	require.NoError(t, os.WriteFile(tokenFile, []byte(token+",admin,admin,system:masters\n"), 0o600))

	client, peer := "http://127.77.33.201:"+s.port, "http://127.77.33.202:"+s.port
	start(t, exec.Command("etcd", "--data-dir", dir+"/etcd", "--listen-client-urls", client, "--advertise-client-urls", client,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default="+peer))
	start(t, exec.Command("kube-apiserver", "--etcd-servers", client, "--cert-dir", dir, "--secure-port", s.port,
		"--bind-address", "127.0.0.1", "--advertise-address", "127.0.0.1", "--endpoint-reconciler-type", "none",
		"--authorization-mode", "RBAC", "--token-auth-file", tokenFile, "--service-cluster-ip-range", "10.96.0.0/24",
		"--service-account-issuer", "https://kubernetes.default.svc", "--service-account-key-file", keyFile,
		"--service-account-signing-key-file", keyFile))
	require.Eventually(t, func() bool {
		if s.ca, err = os.ReadFile(filepath.Join(dir, "apiserver.crt")); err != nil {
			return false
		}
		if s.Clientset, err = s.clientWith(token); err != nil {
			return false
		}
		return s.RESTClient().Get().AbsPath("/readyz").Do(t.Context()).Error() == nil
	}, patience, 250*time.Millisecond, "the API server is ready")
	return s
}

func (s *server) clientWith(token string) (*kubernetes.Clientset, error) {
	return kubernetes.NewForConfig(&rest.Config{Host: "https://127.0.0.1:" + s.port, BearerToken: token,
		TLSClientConfig: rest.TLSClientConfig{CAData: s.ca}})
}

// apply creates the manifest's objects with strict validation, in a namespace that enforces the restricted pod security standard.
func (s *server) apply(t *testing.T, file string) {
	labels := map[string]string{"pod-security.kubernetes.io/enforce": "restricted"}
	_, err := s.CoreV1().Namespaces().Create(t.Context(), &core.Namespace{ObjectMeta: meta.ObjectMeta{Name: namespace, Labels: labels}},
		meta.CreateOptions{})
	require.NoError(t, err)
	secret := &core.Secret{ObjectMeta: meta.ObjectMeta{Name: name}, StringData: map[string]string{"secret": rand.Text(), "token": rand.Text()}}
	_, err = s.CoreV1().Secrets(namespace).Create(t.Context(), secret, meta.CreateOptions{})
	require.NoError(t, err)

	account := &core.ServiceAccount{ObjectMeta: meta.ObjectMeta{Name: "default"}} // a controller's work
	_, err = s.CoreV1().ServiceAccounts(namespace).Create(t.Context(), account, meta.CreateOptions{})
	require.NoError(t, err)

	manifest, err := os.ReadFile(file)
	require.NoError(t, err)
	for object := range bytes.SplitSeq(manifest, []byte("\n---\n")) {
		var kind meta.TypeMeta
		require.NoError(t, yaml.Unmarshal(object, &kind))
		root := "/apis"
		if kind.APIVersion == "v1" {
			root = "/api"
		}
		request := s.RESTClient().Post().AbsPath(root, kind.APIVersion, "namespaces", namespace, strings.ToLower(kind.Kind)+"s")
		request.Param("fieldValidation", "Strict").SetHeader("Content-Type", "application/yaml").Body(object)
		require.NoError(t, request.Do(t.Context()).Error(), kind.Kind)
	}
}
