package engine_test

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"orch/engine"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/control/rollout"
	"orch/engine/membership"
	"orch/engine/membership/datadir"
	"orch/engine/security/ca"
)

// host is a host with an engine, in this process.
type host struct {
	*testing.T
	dir    string
	folder *datadir.Folder
	wallet *ca.Wallet
	*engine.Engine
	local apiconnect.ClusterServiceClient
	done  func()
}

// evaluator returns a stack that is named like the bundle's hash.
type evaluator struct{}

func (evaluator) Evaluate(_ context.Context, b *api.Bundle, _ string) (*api.StackSpec, []string, error) {
	if b.Hash == "bad" {
		return nil, nil, mistake("web.star:1:1: no such builtin")
	}
	svc := &api.ServiceSpec{
		Name: "app", Mode: "replicated", Replicas: 1, Task: &api.TaskSpec{
			Runtime: "process", Command: []string{"sleep"},
		},
	}
	if b.Hash == "auto" {
		svc.Autoscale = &api.AutoscaleSpec{Min: 1, Max: 1}
	}
	if b.Hash == "site" {
		svc.Ports = []*api.PortSpec{{Target: 80, Protocol: api.ProtocolTCP}}
		svc.Routes = []*api.RouteSpec{{Host: "site.test", Path: "/", Port: 80, Tls: api.TLSInternal}}
	}
	return &api.StackSpec{Name: b.Hash, Services: []*api.ServiceSpec{svc}}, []string{"web.star:1:1: warning: look"}, nil
}

// noStrategy halts every rollout.
type noStrategy struct{}

func (noStrategy) Next(rollout.Question) (*api.Op, error) { return nil, errors.New("no strategy") }

// mistake is an error in a playbook.
type mistake string

func (m mistake) Error() string { return string(m) }
func (mistake) Mistake()        {}

func quiet() *slog.Logger { return slog.New(slog.DiscardHandler) }

// found runs the engine in dir, whose cluster it creates if it is missing.
func found(t *testing.T, dir string) *host {
	t.Helper()
	f, err := datadir.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := membership.Create(f, "test", "n1", ""); err != nil {
		t.Fatal(err)
	}
	return run(t, f)
}

// run runs the engine of a folder until stop.
func run(t *testing.T, f *datadir.Folder) *host {
	t.Helper()
	h := &host{T: t, dir: f.Dir, folder: f}
	var err error
	if h.wallet, err = ca.NewWallet(f.Credentials()); err != nil {
		t.Fatal(err)
	}
	learn := func(m *api.Membership) {
		if err := errors.Join(f.SetMembership(m), h.wallet.Set(f.Credentials())); err != nil {
			t.Error(err)
		}
	}
	h.Engine, err = engine.Open(t.Context(), engine.Config{
		Folder: f, Wallet: h.wallet, Evaluator: evaluator{}, Strategy: noStrategy{}, Logger: quiet(),
		Membership: learn,
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- h.Engine.Run(ctx) }()
	server := httptest.NewServer(h.Engine.Local("root@test"))
	h.local = apiconnect.NewClusterServiceClient(server.Client(), server.URL)
	h.done = func() {
		h.done = func() {}
		server.CloseClientConnections()
		server.Close()
		cancel()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("Run: %v", err)
		}
		if err := h.Engine.Close(); err != nil {
			t.Error(err)
		}
		f.Close()
	}
	t.Cleanup(func() { h.done() })
	select {
	case <-h.Ready():
	case <-time.After(time.Minute):
		t.Fatal("the engine does not get ready")
	}
	return h
}

// stop stops the engine, as a signal does; run can start it again.
func (h *host) stop() { h.done() }

// again restarts the engine.
func (h *host) again() *host {
	h.Helper()
	h.stop()
	f, err := datadir.Open(h.dir)
	if err != nil {
		h.Fatal(err)
	}
	return run(h.T, f)
}

func request(t *testing.T) (*ecdsa.PrivateKey, []byte) {
	t.Helper()
	key, err := ca.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	csr, err := ca.Request(key)
	if err != nil {
		t.Fatal(err)
	}
	return key, csr
}

// operator adds an operator and returns its client.
func (h *host) operator(name, role string) (apiconnect.ClusterServiceClient, *ca.Wallet) {
	h.Helper()
	key, csr := request(h.T)
	r, err := h.local.AddOperator(h.Context(), connect.NewRequest(&api.AddOperatorRequest{
		Name: name, Role: role, Csr: csr,
	}))
	if err != nil {
		h.Fatal(err)
	}
	w, err := ca.NewWallet(ca.Credentials{Key: key, Certificate: r.Msg.Certificate, Roots: r.Msg.Roots})
	if err != nil {
		h.Fatal(err)
	}
	return apiconnect.NewClusterServiceClient(h.http(w), "https://"+h.Address(), connect.WithGRPC()), w
}

func (h *host) http(w *ca.Wallet) *http.Client {
	tr := &http.Transport{TLSClientConfig: w.Client(ca.ProtoHTTP), ForceAttemptHTTP2: true}
	h.Cleanup(tr.CloseIdleConnections)
	return &http.Client{Transport: tr}
}

// agent admits a node that doesn't run.
func (h *host) agent(name string) *ca.Wallet {
	h.Helper()
	key, csr := request(h.T)
	r, err := h.local.Admit(h.Context(), connect.NewRequest(&api.AdmitRequest{
		Csr: csr, NodeId: name + "-id", Name: name, Role: "agent",
	}))
	if err != nil {
		h.Fatal(err)
	}
	w, err := ca.NewWallet(ca.Credentials{Key: key, Certificate: r.Msg.Certificate, Roots: r.Msg.Roots})
	if err != nil {
		h.Fatal(err)
	}
	return w
}

// A cluster is the same after a restart: its id, its node, its releases.
func TestRestart(t *testing.T) {
	h := found(t, t.TempDir())
	ann, _ := h.operator("ann", "deploy")
	before := h.folder.Membership()
	r, err := ann.Apply(t.Context(), connect.NewRequest(&api.ApplyRequest{Bundle: &api.Bundle{Hash: "web"}}))
	if err != nil || r.Msg.Release != 1 || !r.Msg.Changed || len(r.Msg.Warnings) != 1 {
		t.Fatal(r, err)
	}
	h = h.again()
	after := h.folder.Membership()
	if after.ClusterId != before.ClusterId || after.NodeId != before.NodeId || len(after.NodeId) != 16 ||
		after.ClusterId == "" {
		t.Errorf("%v was %v", after, before)
	}
	list, err := h.local.ListReleases(t.Context(), connect.NewRequest(&api.ListReleasesRequest{Stack: "web"}))
	if err != nil || len(list.Msg.Releases) != 1 || list.Msg.Releases[0].By != "ann" {
		t.Errorf("%v, %v", list, err)
	}
}

// The cluster of a single host gets another port when it restarts. Its nodes renew their certificates there.
func TestASingleEngineMoves(t *testing.T) {
	h := found(t, t.TempDir())
	for old := h.Address(); h.Address() == old; { // by chance, it may get the same port
		h = h.again()
	}
	for t.Context().Err() == nil {
		r, err := h.local.ListNodes(t.Context(), connect.NewRequest(&api.ListNodesRequest{}))
		if err != nil {
			t.Fatal(err)
		}
		if r.Msg.Nodes[0].EngineAddress == h.Address() {
			return
		}
	}
}

// methods returns the procedures of all methods of an engine.
func methods() []string {
	var all []string
	for procedure := range api.Methods() {
		if api.PolicyOf(procedure) != nil {
			all = append(all, procedure)
		}
	}
	slices.Sort(all)
	return all
}

// code returns the error code of an empty call, or "".
func (h *host) code(client *http.Client, procedure string) string {
	h.Helper()
	r, err := client.Post("https://"+h.Address()+procedure, "application/json", strings.NewReader("{}"))
	if err != nil {
		h.Fatal(err)
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if err != nil {
		h.Fatal(err)
	}
	var answer struct{ Code string }
	_ = json.Unmarshal(body, &answer) // without an error there is no code
	return answer.Code
}

// Every method is served, and refuses a caller without a certificate. Package access tests who may call what.
func TestMethodsAreServed(t *testing.T) {
	h := found(t, t.TempDir())
	_, admin := h.operator("ann", "admin")
	nobody, err := ca.NewWallet(ca.Credentials{Roots: admin.Credentials().Roots})
	if err != nil {
		t.Fatal(err)
	}
	stranger, operator, engine := h.http(nobody), h.http(admin), h.http(h.wallet)
	for _, procedure := range methods() {
		name := procedure[strings.LastIndex(procedure, "/")+1:]
		if code := h.code(stranger, procedure); name != "Join" && name != "Login" && code != "unauthenticated" {
			t.Errorf("%s without a certificate: %q", procedure, code)
		}
		if name == "Leave" || name == "RotateCA" || name == "Autolock" {
			continue // an empty call would succeed
		}
		client := engine
		if strings.Contains(procedure, "ClusterService") {
			client = operator
		}
		switch code := h.code(client, procedure); code {
		case "unimplemented", "unauthenticated":
			t.Errorf("%s: %q", procedure, code)
		case "permission_denied":
			if name != "Join" { // which needs a token
				t.Errorf("%s: %q", procedure, code)
			}
		}
	}
}

// A role is checked over the wire: a viewer can't deploy, an agent can't call operators' methods.
func TestRolesAreChecked(t *testing.T) {
	h := found(t, t.TempDir())
	_, viewer := h.operator("vera", "view")
	for who, client := range map[string]*http.Client{"viewer": h.http(viewer), "agent": h.http(h.agent("worker"))} {
		if code := h.code(client, apiconnect.ClusterServiceApplyProcedure); code != "permission_denied" {
			t.Errorf("Apply by a %s: %q", who, code)
		}
	}
}

// Removing an operator or a node takes effect immediately.
func TestRemovalBitesAtOnce(t *testing.T) {
	h := found(t, t.TempDir())
	client, w := h.operator("ann", "admin")
	if _, err := client.Info(t.Context(), connect.NewRequest(&api.InfoRequest{})); err != nil {
		t.Fatal(err)
	}
	if _, err := h.local.DeleteOperator(t.Context(), connect.NewRequest(&api.DeleteOperatorRequest{
		Name: "ann",
	})); err != nil {
		t.Fatal(err)
	}
	_, err := client.Info(t.Context(), connect.NewRequest(&api.InfoRequest{}))
	if connect.CodeOf(err) != connect.CodePermissionDenied {
		t.Errorf("a removed operator: %v", err)
	}
	// A new operator with the same name has another key.
	h.operator("ann", "view")
	if code := h.code(h.http(w), apiconnect.ClusterServiceInfoProcedure); code != "permission_denied" {
		t.Errorf("the key of another: %q", code)
	}
	worker := h.agent("worker")
	if _, err := h.local.DeleteNode(t.Context(), connect.NewRequest(&api.DeleteNodeRequest{
		Node: "worker",
	})); err != nil {
		t.Fatal(err)
	}
	nodes := apiconnect.NewNodeServiceClient(h.http(worker), "https://"+h.Address(), connect.WithGRPC())
	_, err = nodes.Renew(t.Context(), connect.NewRequest(&api.RenewRequest{}))
	var refused *connect.Error
	if !errors.As(err, &refused) || refused.Meta().Get(api.ReasonHeader) != api.ReasonRemoved {
		t.Errorf("a removed node renews: %v", err)
	}
}

// Clients act on error codes, so errors in playbooks, stale plans and unknown names have their own.
func TestRefusals(t *testing.T) {
	h := found(t, t.TempDir())
	c, ctx := h.local, t.Context()
	apply := func(r *api.ApplyRequest) error { _, err := c.Apply(ctx, connect.NewRequest(r)); return err }
	check := func(what string, err error, code connect.Code, words string) {
		t.Helper()
		if connect.CodeOf(err) != code || !strings.Contains(fmt.Sprint(err), words) {
			t.Errorf("%s: %v", what, err)
		}
	}
	check("a bad playbook", apply(&api.ApplyRequest{Bundle: &api.Bundle{Hash: "bad"}}), connect.CodeInvalidArgument,
		"web.star:1:1: no such builtin")
	check("no bundle", apply(&api.ApplyRequest{}), connect.CodeInvalidArgument, "there is no bundle")
	check("a name", apply(&api.ApplyRequest{Bundle: &api.Bundle{Hash: "Not A Name"}}), connect.CodeInvalidArgument,
		"Not A Name")
	plan, err := c.Plan(ctx, connect.NewRequest(&api.PlanRequest{Bundle: &api.Bundle{Hash: "web"}}))
	if err != nil || plan.Msg.Plan.BaseRelease != 0 || len(plan.Msg.Plan.Changes) == 0 {
		t.Fatal(plan, err)
	}
	if err := apply(&api.ApplyRequest{Bundle: &api.Bundle{Hash: "web"}, SpecHash: plan.Msg.Plan.SpecHash}); err != nil {
		t.Error(err)
	}
	check("a stale plan", apply(&api.ApplyRequest{Bundle: &api.Bundle{Hash: "web"}, SpecHash: plan.Msg.Plan.SpecHash}),
		connect.CodeAborted, "plan again")
	_, err = c.RollbackStack(ctx, connect.NewRequest(&api.RollbackStackRequest{Stack: "web"}))
	check("nothing to roll back to", err, connect.CodeFailedPrecondition, "nothing to roll back to")
	_, err = c.ScaleService(ctx, connect.NewRequest(&api.ScaleServiceRequest{Service: "web/app", Replicas: -1}))
	check("fewer than none", err, connect.CodeInvalidArgument, "must be 0 or more")
	_, err = c.ScaleService(ctx, connect.NewRequest(&api.ScaleServiceRequest{Service: "web/nope"}))
	check("an unknown service", err, connect.CodeNotFound, `there is no service "web/nope"`)
	_, err = c.PutSecret(ctx, connect.NewRequest(&api.PutSecretRequest{Name: "big", Value: make([]byte, 600<<10)}))
	check("a big secret", err, connect.CodeInvalidArgument, "at most 512000 are allowed")
	_, err = c.UpdateNode(ctx, connect.NewRequest(&api.UpdateNodeRequest{Node: "n1", Role: "agent"}))
	check("the last engine", err, connect.CodeFailedPrecondition, "it is the only engine")
	_, err = c.UpdateNode(ctx, connect.NewRequest(&api.UpdateNodeRequest{Node: "nope", Availability: "drain"}))
	check("an unknown node", err, connect.CodeNotFound, `there is no node "nope"`)
	_, err = c.UpdateNode(ctx, connect.NewRequest(&api.UpdateNodeRequest{Node: "n1", Availability: "asleep"}))
	check("an unknown availability", err, connect.CodeInvalidArgument, "active, paused or drained")
}

// routing returns how nodes serve routes, as a node gets it once there are keys of session tickets.
func (h *host) routing() *api.EndpointRouting {
	h.Helper()
	ctx, cancel := context.WithTimeout(h.Context(), time.Minute)
	defer cancel()
	client := apiconnect.NewAgentServiceClient(h.http(h.agent("edge")), "https://"+h.Address(), connect.WithGRPC())
	session := client.Session(ctx)
	defer session.CloseRequest()
	if err := session.Send(&api.AgentMessage{Kind: &api.AgentMessage_Hello{
		Hello: &api.Hello{NodeId: "edge-id", Name: "edge", Follows: true},
	}}); err != nil {
		h.Fatal(err)
	}
	for {
		m, err := session.Receive()
		if err != nil {
			h.Fatal(err)
		}
		if r := m.GetEndpoints().GetRouting(); len(r.GetTicketKeys()) > 0 {
			return r
		}
	}
}

// No file contains the plain text of a secret, of a key of session tickets, of the data key or of the log.
func TestNothingSecretOnDisk(t *testing.T) {
	dir := t.TempDir()
	h := found(t, dir)
	keys, err := h.folder.Keys()
	if err != nil {
		t.Fatal(err)
	}
	value := []byte("correct horse battery staple")
	if _, err := h.local.PutSecret(t.Context(), connect.NewRequest(&api.PutSecretRequest{
		Name: "pw", Value: value,
	})); err != nil {
		t.Fatal(err)
	}
	marker := "a-name-that-stands-in-the-log"
	if _, err := h.local.UpdateNode(t.Context(), connect.NewRequest(&api.UpdateNodeRequest{
		Node: "n1", Labels: map[string]string{"x": marker},
	})); err != nil {
		t.Fatal(err)
	}
	if _, err := h.local.Apply(t.Context(), connect.NewRequest(&api.ApplyRequest{
		Bundle: &api.Bundle{Hash: "site"},
	})); err != nil {
		t.Fatal(err)
	}
	secrets := append(h.routing().TicketKeys, value, []byte(marker), keys.Data)
	h.stop()
	err = filepath.Walk(dir, func(path string, info os.FileInfo, err error) error {
		if err != nil || info.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(secrets, func(s []byte) bool { return bytes.Contains(b, s) }) {
			t.Errorf("%s contains plain text", path)
		}
		if info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s has mode %s", path, info.Mode())
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// An engine that can't read a file returns an error that names the problem, and unlocks the directory.
func TestDamagedFolder(t *testing.T) {
	for name, words := range map[string]string{
		"raft.db": "is corrupt", "keys.json": "is corrupt", "membership.json": "is corrupt",
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			found(t, dir).stop()
			if err := os.WriteFile(filepath.Join(dir, name), []byte("rubbish"), 0o600); err != nil {
				t.Fatal(err)
			}
			f, err := datadir.Open(dir)
			if err == nil {
				var w *ca.Wallet
				if w, err = ca.NewWallet(f.Credentials()); err != nil {
					t.Fatal(err)
				}
				_, err = engine.Open(t.Context(), engine.Config{Folder: f, Wallet: w, Logger: quiet()})
				f.Close()
			}
			if err == nil || !strings.Contains(err.Error(), words) {
				t.Errorf("got %v", err)
			}
			if _, used := datadir.InUse(dir); used {
				t.Error("the directory is still locked")
			}
		})
	}
}

// A node whose certificate has expired, or whose CA was replaced, can only renew it, and only with the
// same key.
func TestRenewByKey(t *testing.T) {
	h := found(t, t.TempDir())
	worker := h.agent("worker")
	creds := worker.Credentials()
	old, err := ca.New() // whose certificates are as invalid as expired ones
	if err != nil {
		t.Fatal(err)
	}
	stale := func(key *ecdsa.PrivateKey) (*ca.Wallet, apiconnect.NodeServiceClient) {
		t.Helper()
		cert, err := old.Sign(ca.Subject{Role: ca.Agent, ID: "worker-id"}, key.Public())
		if err != nil {
			t.Fatal(err)
		}
		w, err := ca.NewWallet(ca.Credentials{Key: key, Certificate: cert, Roots: creds.Roots})
		if err != nil {
			t.Fatal(err)
		}
		return w, apiconnect.NewNodeServiceClient(h.http(w), "https://"+h.Address(), connect.WithGRPC())
	}
	csr, err := ca.Request(creds.Key)
	if err != nil {
		t.Fatal(err)
	}
	w, client := stale(creds.Key)
	_, err = client.Leave(t.Context(), connect.NewRequest(&api.LeaveRequest{}))
	var refused *connect.Error
	if !errors.As(err, &refused) || refused.Code() != connect.CodeUnauthenticated ||
		refused.Meta().Get(api.ReasonHeader) != api.ReasonRenew {
		t.Errorf("got %v", err)
	}
	for _, procedure := range methods() {
		name := procedure[strings.LastIndex(procedure, "/")+1:]
		if code := h.code(h.http(w), procedure); code != "unauthenticated" && code != "permission_denied" &&
			!slices.Contains([]string{"Renew", "Join", "Login"}, name) {
			t.Errorf("%s with an expired certificate: %q", procedure, code)
		}
	}
	r, err := client.Renew(t.Context(), connect.NewRequest(&api.RenewRequest{Csr: csr}))
	if err != nil || ca.Issuer(r.Msg.Certificate, creds.Roots) == "" {
		t.Fatalf("%v, %v", r, err)
	}
	key, otherCSR := request(t)
	_, err = client.Renew(t.Context(), connect.NewRequest(&api.RenewRequest{Csr: otherCSR}))
	if connect.CodeOf(err) != connect.CodePermissionDenied {
		t.Errorf("for another key: %v", err)
	}
	_, thief := stale(key)
	_, err = thief.Renew(t.Context(), connect.NewRequest(&api.RenewRequest{Csr: otherCSR}))
	if connect.CodeOf(err) != connect.CodePermissionDenied {
		t.Errorf("by another key: %v", err)
	}
}
