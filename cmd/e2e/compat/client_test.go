package compat

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"encoding/pem"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"

	"orch/cmd/e2e"
	"orch/cmd/e2e/inprocess"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/socket"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/clusterapi"
	"orch/engine/membership/datadir"
	"orch/engine/security/access"
	"orch/engine/security/ca"
	"orch/engine/state"
	"orch/playbooks/eval"
)

// orch runs the program among the fixture's playbooks, with its latest folder and the contexts in a folder. It
// returns the standard output, and logs the errors.
func (f *fixture) orch(t *testing.T, config string, args ...string) (string, error) {
	cmd := e2e.Command(t, e2e.Orch(), args...)
	cmd.Dir, cmd.Env = f.path("playbooks"), []string{"ORCH_HOME=" + f.path(latest), "ORCH_CONFIG=" + f.path(config)}
	out, err := cmd.Output()
	return string(out), err
}

// A saved context, and an operator's file that this binary imports, are admitted by the cluster with their role.
func TestContextsAreAdmitted(t *testing.T) {
	eachRelease(t, func(t *testing.T, f *fixture) {
		out, err := f.orch(t, "config", "context", "import", "imported", f.path("ci.orch-context.json"))
		require.NoError(t, err, out)
		out, err = f.orch(t, "config", "context", "ls")
		require.NoError(t, err, out)
		for _, name := range []string{"prod", "imported"} {
			require.Regexp(t, name+` .*127\.0\.0\.1:4747`, out)
			saved := &clients.Context{}
			decodeStrictly(t, f.read(t, "config/contexts/"+name+".json"), saved)
			f.then(t, func(t *testing.T) {
				who := f.handshake(t, saved)
				require.Equal(t, "ci", who.ID)
				require.NoError(t, access.Check(f.View(), who, apiconnect.ClusterServiceApplyProcedure))
				require.Error(t, access.Check(f.View(), who, apiconnect.ClusterServiceBackupProcedure))
			})
		}
	})
}

func decodeStrictly(t *testing.T, text []byte, to any) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	require.NoError(t, d.Decode(to))
}

// handshake connects a context to the fixture's engine over a pipe, and returns whom the engine sees.
func (f *fixture) handshake(t *testing.T, saved *clients.Context) ca.Identity {
	credentials := &api.OperatorCredentials{}
	require.NoError(t, protojson.Unmarshal(saved.Credentials, credentials))
	block, _ := pem.Decode([]byte(saved.Key))
	key, err := ca.ParseKey(block.Bytes)
	require.NoError(t, err)
	operator, err := ca.NewWallet(ca.Credentials{
		Key: key, Certificate: credentials.Certificate, Roots: credentials.Roots, Bridges: credentials.Bridges,
	})
	require.NoError(t, err)
	folder, err := datadir.Read(f.path(latest))
	require.NoError(t, err)
	engine, err := ca.NewWallet(folder.Credentials())
	require.NoError(t, err)

	here, there := net.Pipe()
	defer there.Close()
	go func() {
		defer here.Close()
		_, _ = io.Copy(io.Discard, tls.Client(here, operator.Client(ca.ProtoHTTP))) // the server sees any error
	}()
	server := tls.Server(there, engine.Server())
	require.NoError(t, server.Handshake())
	connection := server.ConnectionState()
	return engine.Identify(&connection)
}

// daemon stands in for the daemon around the operators' API.
type daemon struct {
	apiconnect.UnimplementedHostServiceHandler
}

func (daemon) Status(
	context.Context, *connect.Request[api.HostStatusRequest],
) (*connect.Response[api.HostStatus], error) {
	status := &api.HostStatus{State: api.HostRunning, Role: api.RoleEngine, Pid: int32(os.Getpid())}
	return connect.NewResponse(status), nil
}

// oneEngine implements clusterapi.Engines.
type oneEngine struct{}

func (oneEngine) Engines() []*api.EngineStatus { return nil }
func (oneEngine) PrepareToLeave(string) error  { return nil }
func (oneEngine) Unfit() map[string]string     { return nil }
func (oneEngine) Failed(error) bool            { return false }

// noAgents implements clusterapi.Nodes.
type noAgents struct{}

func (noAgents) AwaitConnected(context.Context, string) bool { return false }
func (noAgents) Ask(context.Context, string, *api.Ask) (*api.Answer, error) {
	return nil, errors.New("no agent runs")
}

// silent is a clusterapi.Watcher that never reports a change.
type silent struct{}

func (silent) Wake() <-chan struct{}        { return nil }
func (silent) Take() ([]state.Change, bool) { return nil, false }
func (silent) Stop()                        {}

// serve serves the operators' API on the socket of the latest folder until the test ends. It locks the folder, so no
// command starts a daemon there.
func (f *fixture) serve(t *testing.T) {
	folder, err := datadir.Open(f.path(latest))
	require.NoError(t, err)
	t.Cleanup(folder.Close)
	strategy := &eval.Strategies{MaxTime: time.Hour}
	mux := http.NewServeMux()
	mux.Handle(apiconnect.NewHostServiceHandler(daemon{}))
	mux.Handle(apiconnect.NewClusterServiceHandler(&clusterapi.Server{
		Store: f, Key: f.key, Evaluator: inprocess.Evaluator{}, Strategy: strategy, Engines: oneEngine{},
		Watch: func() clusterapi.Watcher { return silent{} }, Logger: slog.New(slog.DiscardHandler),
		Nodes: noAgents{}, NodeID: folder.ID,
	}))
	// Nothing runs tasks here, so a command must not wait for them. It would retry most other errors.
	mux.HandleFunc(apiconnect.ClusterServiceWatchStackProcedure, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
	})
	mux.HandleFunc(apiconnect.ClusterServiceListImagesProcedure, http.NotFound) // there is no store of images
	admin := ca.Identity{Role: ca.Operator, ID: "root@n1", Level: api.RoleAdmin, Verified: true, Local: true}
	server := &http.Server{
		Handler: mux, Protocols: new(http.Protocols),
		BaseContext: func(net.Listener) context.Context { return ca.With(context.Background(), admin) },
	}
	server.Protocols.SetUnencryptedHTTP2(true)
	listener, err := socket.Listen(folder.Dir)
	require.NoError(t, err)
	go func() { _ = server.Serve(listener) }() // ends with Close
	t.Cleanup(func() { server.Close() })
}

// The playbooks of the running releases still evaluate to the same versions.
func TestPlaybooksHaveNoChanges(t *testing.T) {
	eachRelease(t, func(t *testing.T, f *fixture) {
		f.then(t, func(t *testing.T) {
			f.serve(t)
			for _, stack := range f.View().Stacks() {
				if stack.Name == "built" { // a plan doesn't run its command, so it always shows a change
					continue
				}
				releases := f.View().Releases(stack.Name)
				params := filepath.Join(t.TempDir(), "params.json")
				text := cmp.Or(releases[len(releases)-1].ParamsJson, "{}")
				require.NoError(t, os.WriteFile(params, []byte(text), 0o600))
				out, _ := f.orch(t, "none", "plan", stack.Name+".star", "--params", params, "-o", "json")
				var plans []json.RawMessage
				require.NoError(t, json.Unmarshal([]byte(out), &plans), out)
				plan := &api.Plan{}
				require.NoError(t, protojson.Unmarshal(plans[0], plan))
				require.Equal(t, stack.Name, plan.Stack)
				for _, c := range plan.Changes {
					// Defaults of rollouts have changed after the first release, which restarts no task.
					if isFirst := f.View().Cluster().Version == 3; !isFirst || c.Effect != api.EffectInPlace {
						t.Errorf("stack %s would change: %v", stack.Name, c)
					}
				}
			}
		})
	})
}

func TestPlanIsCarriedOut(t *testing.T) { carryOutPlan(t) }

// The playbook counts as the planned one, although this binary bundles it with another version of the library.
func TestPlanIsCarriedOutWithItsPlaybook(t *testing.T) { carryOutPlan(t, "db.star", "--set", "tag=3") }

func carryOutPlan(t *testing.T, playbook ...string) {
	eachRelease(t, func(t *testing.T, f *fixture) {
		f.then(t, func(t *testing.T) {
			f.serve(t)
			before := f.View().Releases("db")
			args := append([]string{"run", "-d", "--plan", f.path("db.plan")}, playbook...)
			out, _ := f.orch(t, "none", args...) // it fails to wait for the tasks
			after := f.View().Releases("db")
			require.Len(t, after, len(before)+1, out)
			require.JSONEq(t, `{"tag":"3"}`, after[len(before)].ParamsJson)
		})
	})
}
