package tests

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"example.com/shop/shop"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.temporal.io/api/enums/v1"
	"go.temporal.io/api/namespace/v1"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/api/taskqueue/v1"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"go.temporal.io/sdk/worker"
	"go.temporal.io/sdk/workflow"
)

// certificate writes a certificate for 127.0.0.1 and its key, and that of the CA which has signed it.
func certificate(t *testing.T) (caFile, certFile, keyFile string, roots *x509.CertPool) {
	folder, roots := t.TempDir(), x509.NewCertPool()
	write := func(name, kind string, content []byte, err error) string {
		require.NoError(t, err)
		file, text := filepath.Join(folder, name), pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: content})
		require.NoError(t, os.WriteFile(file, text, 0o600))
		roots.AppendCertsFromPEM(text)
		return file
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	end := time.Now().Add(time.Hour)
	ca := &x509.Certificate{Subject: pkix.Name{CommonName: "ca"}, NotBefore: time.Now(), NotAfter: end, IsCA: true, BasicConstraintsValid: true}
	leaf := &x509.Certificate{Subject: pkix.Name{CommonName: "server"}, NotBefore: time.Now(), NotAfter: end, IPAddresses: []net.IP{{127, 0, 0, 1}}}
	content, err := x509.CreateCertificate(rand.Reader, ca, ca, key.Public(), key)
	caFile = write("ca.pem", "CERTIFICATE", content, err)
	content, err = x509.CreateCertificate(rand.Reader, leaf, ca, key.Public(), key)
	certFile = write("cert.pem", "CERTIFICATE", content, err)
	content, err = x509.MarshalPKCS8PrivateKey(key)
	return caFile, certFile, write("key.pem", "PRIVATE KEY", content, err), roots
}

// secured starts a server with TLS and --auth. It returns the first admin's scene, and the same scene with a key of this role.
func secured(t *testing.T, role string, flags ...string) (admin, holder *scene) {
	caFile, certFile, keyFile, roots := certificate(t)
	adminKey := rand.Text() + rand.Text()
	own := ownServer(t, append(flags, "--auth", "--admin-key", adminKey, "--tls-cert-file", certFile, "--tls-key-file", keyFile)...)
	options := own.options
	options.ConnectionOptions.TLS = &tls.Config{RootCAs: roots}
	options.Credentials = client.NewAPIKeyStaticCredentials(adminKey)
	admin = connect(t, options)

	create := exec.Command(binary(), "access", "create-key", "shop", "--role", "default:"+role,
		"--address", options.HostPort, "--api-key", adminKey, "--tls-ca-path", caFile)
	key, err := create.Output()
	require.NoError(t, err)
	options.Credentials = client.NewAPIKeyStaticCredentials(strings.TrimSpace(string(key)))
	holder = connect(t, options)
	holder.id = admin.id
	return admin, holder
}

// allowed says whether a call has succeeded. The only other outcome may be a refusal.
func (s *scene) allowed(_ any, err error) bool {
	s.Helper()
	if err != nil {
		require.ErrorAs(s, err, new(*serviceerror.PermissionDenied))
	}
	return err == nil
}

func TestEachRoleMayWhatItShould(t *testing.T) {
	t.Parallel()
	type rights struct{ lists, starts, administers bool }
	for role, expected := range map[string]rights{"read": {lists: true}, "worker": {}, "write": {true, true, false}, "admin": {true, true, true}} {
		t.Run(role, func(t *testing.T) {
			_, s := secured(t, role)
			change := &workflowservice.UpdateNamespaceRequest{Namespace: "default", UpdateInfo: &namespace.UpdateNamespaceInfo{Description: "shop"}}
			require.Equal(t, expected, rights{
				s.allowed(s.ListWorkflow(s.ctx, &workflowservice.ListWorkflowExecutionsRequest{})),
				s.allowed(s.ExecuteWorkflow(s.ctx, client.StartWorkflowOptions{TaskQueue: s.id}, shop.Fulfil)),
				s.allowed(s.WorkflowService().UpdateNamespace(s.ctx, change)),
			})
		})
	}
}

func TestAWorkerRunsChildrenAndSessionsWithTheRole(t *testing.T) {
	t.Parallel()
	for _, role := range words("worker", "write", "admin") {
		t.Run(role, func(t *testing.T) {
			admin, holder := secured(t, role)
			holder.work(worker.Options{EnableSessionWorker: true}, named{"All", func(ctx workflow.Context) error {
				if err := workflow.ExecuteChildWorkflow(ctx, shop.RunActivity, "Pack", 1).Get(ctx, nil); err != nil {
					return err
				}
				return shop.Render(ctx, time.Hour, time.Hour)
			}})
			run := admin.start("All")
			admin.signal("approve", nil)
			admin.event(admin.id, enums.EVENT_TYPE_WORKFLOW_EXECUTION_COMPLETED)
			require.NoError(t, run.Get(admin.ctx, nil))
		})
	}
}

func TestTheRoleReadTakesNoTasks(t *testing.T) {
	_, s := secured(t, "read")
	poll := &workflowservice.PollWorkflowTaskQueueRequest{Namespace: "default", TaskQueue: &taskqueue.TaskQueue{Name: s.id}}
	require.False(t, s.allowed(s.WorkflowService().PollWorkflowTaskQueue(s.ctx, poll)))
}

func TestAClientNeedsAKeyAndTheRightCA(t *testing.T) {
	admin, _ := secured(t, "read")
	options := admin.options
	options.Credentials = nil
	s := connect(t, options)
	require.False(t, s.allowed(s.ListWorkflow(s.ctx, &workflowservice.ListWorkflowExecutionsRequest{})))

	options.ConnectionOptions.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
	_, err := client.DialContext(s.ctx, options)
	require.ErrorContains(t, err, "certificate")
}

func TestAWorkerCommandCancelsAnActivityWithoutHeartbeats(t *testing.T) {
	admin, holder := secured(t, "worker", "--dynamic-config-value", "frontend.WorkerCommandsEnabled=true",
		"--dynamic-config-value", "system.enableCancelActivityWorkerCommand=true")
	begun, ended := make(chan bool, 1), make(chan error, 1)
	// The SDK names its control queue only in polls that begin after its poll for commands, so a first activity uses up the first poll.
	holder.work(worker.Options{MaxConcurrentActivityTaskPollers: 1}, step{"First", func(context.Context) error {
		return nil
	}}, step{"Silent", func(ctx context.Context) error {
		begun <- true
		<-ctx.Done()
		ended <- ctx.Err()
		return ctx.Err()
	}}, named{"Patient", func(ctx workflow.Context) error {
		if err := workflow.ExecuteActivity(shop.Attempts(ctx, 1), "First").Get(ctx, nil); err != nil {
			return err
		}
		return workflow.ExecuteActivity(workflow.WithWaitForCancellation(shop.Attempts(ctx, 1), true), "Silent").Get(ctx, nil)
	}})
	admin.start("Patient")
	next(admin, begun)
	require.NoError(t, admin.CancelWorkflow(admin.ctx, admin.id, ""))
	assert.ErrorIs(t, next(admin, ended), context.Canceled)
	admin.event(admin.id, enums.EVENT_TYPE_ACTIVITY_TASK_CANCELED)
}
