package enroll_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/x509"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/membership/enroll"
	"orch/engine/security/ca"
	"orch/engine/security/seal"
	"orch/engine/state"
)

// store applies commands to a state, without a log.
type store struct{ *state.State }

func (s store) Propose(_ context.Context, c *api.Command) (state.Result, error) {
	c.Version = state.CommandSet
	r := s.Apply(s.View().Index()+1, c)
	return r, r.Err
}

// rig is a Server for a cluster with a CA and no nodes.
type rig struct {
	*testing.T
	*enroll.Server
	announced []*api.AnnounceRequest
}

func newRig(t *testing.T) *rig {
	t.Helper()
	r := &rig{T: t}
	r.Server = &enroll.Server{
		Store: store{state.New()}, Key: seal.NewKey(),
		Announced:      func(a *api.AnnounceRequest) { r.announced = append(r.announced, a) },
		PrepareToLeave: func(string) error { return nil },
		AwaitRemoval:   func(context.Context, string) error { return nil },
	}
	authority, err := ca.New()
	r.check(err)
	key, err := authority.Key()
	r.check(err)
	trust, err := enroll.NewTrust(authority.Certificate(), key, r.Key)
	r.check(err)
	r.propose(&api.Command{Kind: &api.Command_PutCluster{PutCluster: &api.Cluster{
		Id: "c", Name: "test", Version: state.CommandSet, Trust: trust,
	}}})
	return r
}

func (r *rig) check(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rig) propose(c *api.Command) {
	r.Helper()
	_, err := r.Store.Propose(r.Context(), c)
	r.check(err)
}

func (r *rig) trust() *api.Trust { return r.Store.View().Cluster().GetTrust() }

// request returns a new key and a certificate request for it.
func (r *rig) request() (*ecdsa.PrivateKey, []byte) {
	r.Helper()
	key, err := ca.NewKey()
	r.check(err)
	csr, err := ca.Request(key)
	r.check(err)
	return key, csr
}

// token returns a join token for agents.
func (r *rig) token(valid time.Duration) string {
	r.Helper()
	out, err := r.Token(r.Context(), &api.CreateTokenRequest{Role: "agent", Valid: durationpb.New(valid)}, "ann")
	r.check(err)
	return out.Token
}

func (r *rig) join(token, node string, csr []byte) (*api.Membership, error) {
	ask := &api.JoinRequest{Token: token, NodeId: node, Name: node, Csr: csr}
	out, err := r.Join(r.Context(), connect.NewRequest(ask))
	if err != nil {
		return nil, err
	}
	return out.Msg, nil
}

// as returns a context for requests of a node.
func (r *rig) as(node string) context.Context {
	return ca.With(r.Context(), ca.Identity{Role: ca.Agent, ID: node, Verified: true})
}

// A host with a valid token becomes a node with a certificate for its key.
func TestJoin(t *testing.T) {
	r := newRig(t)
	key, csr := r.request()
	m, err := r.join(r.token(time.Hour), "a", csr)
	r.check(err)
	cert, err := x509.ParseCertificate(m.Certificate)
	r.check(err)
	if !key.PublicKey.Equal(cert.PublicKey) || cert.Subject.CommonName != "a" ||
		m.Role != "agent" || m.ClusterId != "c" {
		t.Errorf("%v for %s", m, cert.Subject)
	}
	if ca.Issuer(m.Certificate, m.Roots) != ca.Digest(r.trust().Current.Certificate) {
		t.Error("the certificate is not signed by the cluster's CA")
	}

	_, other := r.request()
	promoted := strings.Replace(r.token(time.Hour), "worker", "engine", 1)
	expired := r.token(time.Nanosecond) // last, as a new token removes expired ones
	for name, token := range map[string]string{
		"invalid": "ORCH", "expired": expired, "for another role": promoted,
		"unknown": ca.NewToken(ca.Agent, ca.Digest(r.trust().Current.Certificate)).String(),
	} {
		if _, err := r.join(token, "b", other); err == nil {
			t.Errorf("joined with a token that is %s", name)
		}
	}
	if r.Store.View().Node("b") != nil {
		t.Error("a refused host is a node")
	}
}

// Rotating a role's tokens revokes the older ones.
func TestRevokedToken(t *testing.T) {
	r := newRig(t)
	old := r.token(time.Hour)
	_, err := r.Token(t.Context(), &api.CreateTokenRequest{Role: "agent", Rotate: true}, "ann")
	r.check(err)
	_, csr := r.request()
	if _, err := r.join(old, "a", csr); connect.CodeOf(err) != connect.CodePermissionDenied {
		t.Errorf("got %v", err)
	}
}

// A node renews its certificate with its own key only.
func TestRenew(t *testing.T) {
	r := newRig(t)
	_, csr := r.request()
	_, err := r.join(r.token(time.Hour), "a", csr)
	r.check(err)
	out, err := r.Renew(r.as("a"), connect.NewRequest(&api.RenewRequest{Csr: csr}))
	if err != nil || len(out.Msg.Certificate) == 0 {
		t.Errorf("%v, %v", out, err)
	}
	_, other := r.request()
	_, err = r.Renew(r.as("a"), connect.NewRequest(&api.RenewRequest{Csr: other}))
	if connect.CodeOf(err) != connect.CodePermissionDenied {
		t.Errorf("with another key: %v", err)
	}
}

// The CA is replaced in two steps, each of which waits for the nodes that are up.
func TestRotateCA(t *testing.T) {
	r := newRig(t)
	_, csr := r.request()
	token := r.token(time.Hour)
	first, err := r.join(token, "a", csr)
	r.check(err)
	report := func(m *api.Membership) {
		facts := &api.NodeFacts{Issuer: ca.Issuer(m.Certificate, m.Roots)}
		for _, root := range m.Roots {
			facts.Roots = append(facts.Roots, ca.Digest(root))
		}
		r.propose(&api.Command{Kind: &api.Command_SetNode{SetNode: &api.SetNode{Id: "a", Status: "up", Facts: facts}}})
	}
	step := func() { r.Helper(); r.check(r.Step(t.Context(), nil, time.Now())) }
	report(first)
	old := r.trust().Current.Certificate

	r.check(r.Rotate(t.Context()))
	if err := r.Rotate(t.Context()); connect.CodeOf(err) != connect.CodeFailedPrecondition {
		t.Errorf("a second rotation: %v", err)
	}
	step()
	if r.trust().Next == nil || !slices.Equal(enroll.Lagging(r.Store.View()), []string{"a"}) {
		t.Fatalf("the rotation didn't wait for the node to trust the new CA: %s", enroll.Progress(r.Store.View()))
	}
	m := enroll.Membership(r.Store.View(), "a")
	m.Certificate = first.Certificate
	report(m)
	step()
	if string(r.trust().GetPrevious().GetCertificate()) != string(old) || len(r.trust().Bridges) != 1 {
		t.Fatalf("the new CA doesn't sign: %s", enroll.Progress(r.Store.View()))
	}
	step()
	if r.trust().Previous == nil || !enroll.Membership(r.Store.View(), "a").Renew {
		t.Fatal("the rotation didn't wait for the node's new certificate")
	}
	m, err = r.Sign("a", csr)
	r.check(err)
	report(m)
	step()
	if p := enroll.Progress(r.Store.View()); p != api.TrustStable || r.trust().Previous != nil {
		t.Errorf("after the rotation: %s", p)
	}
	if _, err := r.join(token, "b", csr); err == nil {
		t.Error("a token with the old CA's digest is still valid")
	}
}

// Engines get the unlock key, which is sealed in the state, while autolock is on.
func TestUnlockKey(t *testing.T) {
	r := newRig(t)
	for _, key := range []string{"first", "second", ""} {
		var want []byte
		if key != "" {
			want = []byte(key)
		}
		r.check(r.SetUnlockKey(t.Context(), want))
		out, err := r.Keys(t.Context(), connect.NewRequest(&api.KeysRequest{}))
		r.check(err)
		if string(out.Msg.UnlockKey) != key || string(out.Msg.DataKey) != string(r.Key[:]) {
			t.Errorf("got %q, want %q", out.Msg.UnlockKey, key)
		}
		if sealed := r.Store.View().Cluster().UnlockKey; key != "" && strings.Contains(string(sealed), key) {
			t.Error("the state has the key in plain text")
		}
	}
}

// An announcement is passed on under the caller's id, and updates its engine's address.
func TestAnnounce(t *testing.T) {
	r := newRig(t)
	_, csr := r.request()
	_, err := r.Admit(t.Context(), &api.AdmitRequest{
		NodeId: "e", Name: "e", Role: "engine", EngineAddress: "10.0.0.1:4747", Csr: csr,
	})
	r.check(err)
	announcement := &api.AnnounceRequest{NodeId: "somebody else", Address: "10.0.0.2:4747"}
	out, err := r.Announce(r.as("e"), connect.NewRequest(announcement))
	r.check(err)
	if engines := out.Msg.Membership.GetEngines(); len(engines) != 1 || engines[0].Address != "10.0.0.2:4747" {
		t.Errorf("the engines are %v", engines)
	}
	if len(r.announced) != 1 || r.announced[0].NodeId != "e" {
		t.Errorf("announced: %v", r.announced)
	}
}

// A node leaves unless the other engines need it.
func TestLeave(t *testing.T) {
	r := newRig(t)
	_, csr := r.request()
	_, err := r.join(r.token(time.Hour), "a", csr)
	r.check(err)
	r.PrepareToLeave = func(string) error { return errors.New("no quorum") }
	leave := func() error {
		_, err := r.Leave(r.as("a"), connect.NewRequest(&api.LeaveRequest{}))
		return err
	}
	if err := leave(); connect.CodeOf(err) != connect.CodeFailedPrecondition || r.Store.View().Node("a") == nil {
		t.Errorf("a needed node: %v", err)
	}
	r.PrepareToLeave = func(string) error { return nil }
	if err := leave(); err != nil || r.Store.View().Node("a") != nil {
		t.Errorf("got %v", err)
	}
}
