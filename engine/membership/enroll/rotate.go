package enroll

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/engine/state"
)

// A rotation of the CA has two phases, and each lasts until no node that is up lags behind:
//
//  1. Trust.Next is set. The nodes learn to trust the new CA, while the old one still signs.
//  2. Trust.Previous is set. The new CA signs, and the nodes renew their certificates.
//
// A bridge is a certificate for the new CA that the old one has signed, for nodes that miss the rotation.
//
// A root whose key a former engine has is exposed, and is replaced by an automatic rotation. Nobody watches that, so it
// also waits for whatever it would lock out: see mustAwait and heldUntil.

func isRotating(t *api.Trust) bool { return t.GetNext() != nil || t.GetPrevious() != nil }

// needsNextCA reports whether the newest root is exposed, and no second phase has to end first.
func needsNextCA(t *api.Trust) bool {
	return t.GetPrevious() == nil && cmp.Or(t.GetNext(), t.GetCurrent()).GetExposed()
}

// Rotate starts the replacement of the CA, or has an automatic one stop waiting. Step advances it.
func (s *Server) Rotate(ctx context.Context) error {
	v := s.Store.View()
	c := v.Cluster()
	if c.GetTrust().GetAutomatic() {
		t := proto.CloneOf(c.Trust)
		t.Automatic = false
		return s.setTrust(ctx, c, t)
	}
	if isRotating(c.GetTrust()) || needsNextCA(c.GetTrust()) {
		return connect.NewError(connect.CodeFailedPrecondition,
			fmt.Errorf("the CA is being replaced already: %s", Progress(v)))
	}
	return s.createNextCA(ctx, c)
}

// createNextCA begins the first phase of a rotation.
func (s *Server) createNextCA(ctx context.Context, c *api.Cluster) error {
	next, err := ca.New()
	if err != nil {
		return err
	}
	key, err := next.Key()
	if err != nil {
		return err
	}
	sealed, err := s.Key.Seal(keyName, key)
	if err != nil {
		return err
	}
	t := proto.CloneOf(c.GetTrust())
	t.Next, t.Since = &api.Root{Certificate: next.Certificate(), Key: sealed}, timestamppb.Now()
	return s.setTrust(ctx, c, t)
}

// setTrust stores t. It is refused if the cluster's row has changed since c was read.
func (s *Server) setTrust(ctx context.Context, c *api.Cluster, t *api.Trust) error {
	return s.propose(ctx, &api.Command{
		Kind: &api.Command_SetCluster{SetCluster: &api.SetCluster{Generation: c.GetGeneration(), Trust: t}},
	})
}

// maxBridges is the number of CA replacements after which a node that was away can still verify
// the engines.
const maxBridges = 8

// Step starts a rotation of the CA if that is exposed, or advances one if the nodes are ready. Nodes that are down
// verify the new CA by its bridges later. servers has the ids of raft's servers. The leader calls it periodically.
func (s *Server) Step(ctx context.Context, servers []string, now time.Time) error {
	v := s.Store.View()
	c := v.Cluster()
	if needsNextCA(c.GetTrust()) {
		isFormerEngine := func(id string) bool { return v.Node(id).GetRole() != api.RoleEngine }
		if slices.ContainsFunc(servers, isFormerEngine) {
			return nil // it still receives the log, and would get the new key too
		}
		return s.createNextCA(ctx, c)
	}
	if !isRotating(c.GetTrust()) || len(Lagging(v)) > 0 {
		return nil
	}
	if c.Trust.Previous == nil {
		return s.switchToNextCA(ctx, c)
	}
	if now.Before(heldUntil(v)) {
		return nil
	}
	return s.dropPreviousCA(ctx, c)
}

// dropPreviousCA ends the second phase of a rotation.
func (s *Server) dropPreviousCA(ctx context.Context, c *api.Cluster) error {
	t := proto.CloneOf(c.Trust)
	t.Since = timestamppb.Now()
	t.Previous = nil
	t.Automatic = t.Automatic && t.Current.Exposed // another engine has gone meanwhile, so another rotation follows
	if err := s.setTrust(ctx, c, t); err != nil {
		return err
	}
	if c.Trust.Automatic {
		return nil // the tokens for the old CA have expired, and the others stay valid
	}
	// Tokens contain the digest of the old CA.
	return errors.Join(
		s.propose(ctx, removeTokens(&api.RemoveTokens{Role: string(ca.Agent)})),
		s.propose(ctx, removeTokens(&api.RemoveTokens{Role: string(ca.Engine)})),
	)
}

// switchToNextCA ends the first phase of a rotation.
func (s *Server) switchToNextCA(ctx context.Context, c *api.Cluster) error {
	t := proto.CloneOf(c.Trust)
	t.Since = timestamppb.Now()
	old, err := s.authority(t.Current)
	if err != nil {
		return err
	}
	next, err := s.authority(t.Next)
	if err != nil {
		return err
	}
	bridge, err := old.Bridge(next)
	if err != nil {
		return err
	}
	t.Bridges = append([][]byte{bridge}, t.Bridges...) // newest first, so the oldest are dropped
	if len(t.Bridges) > maxBridges {
		t.Bridges = t.Bridges[:maxBridges]
	}
	t.Previous = t.Current
	t.Current = t.Next
	t.Next = nil
	return s.setTrust(ctx, c, t)
}

// Lagging returns the names of the nodes that the rotation's next step waits for: they don't trust the next CA yet, or
// still have a certificate of the previous one.
func Lagging(v state.View) []string {
	t := v.Cluster().GetTrust()
	var names []string
	for _, n := range v.Nodes() {
		if mustAwait(n, t) && isLagging(n, t) {
			names = append(names, n.Name)
		}
	}
	return names
}

// mustAwait reports whether a rotation can't go on without a node.
func mustAwait(n *api.Node, t *api.Trust) bool {
	if n.Status == api.NodeUp {
		return true
	}
	// An engine that misses a rotation can't help the others to a quorum when it returns. And a worker that has been
	// down for long may depend on the bridge that would be dropped.
	dropsBridge := t.GetNext() != nil && len(t.Bridges) >= maxBridges
	return t.GetAutomatic() && (n.Role == api.RoleEngine || dropsBridge)
}

// LoginLife is how long a certificate of an operator who has logged in is valid, unless the settings say otherwise.
const LoginLife = 12 * time.Hour

// heldUntil returns until when an automatic rotation in its second phase keeps the previous CA, for the join tokens and
// logins that it has issued. Unlike nodes and contexts, they can't renew themselves.
func heldUntil(v state.View) (until time.Time) {
	t := v.Cluster().GetTrust()
	if !t.GetAutomatic() {
		return until
	}
	switchedAt := t.Since.AsTime()
	hold := func(createdAt *timestamppb.Timestamp, expiresAt time.Time) {
		if !createdAt.AsTime().After(switchedAt) && expiresAt.After(until) {
			until = expiresAt
		}
	}
	for _, token := range v.Tokens() {
		hold(token.CreatedAt, token.ExpiresAt.AsTime())
	}
	for _, o := range v.Operators() {
		switch {
		case o.ExpiresAt != nil: // a CI job
			hold(o.CreatedAt, o.ExpiresAt.AsTime())
		case o.Login != "": // the row doesn't say when it last logged in
			hold(o.CreatedAt, switchedAt.Add(cmp.Or(v.Cluster().Login.GetValid().AsDuration(), LoginLife)))
		case len(o.OtherKeys) > 0: // it has used a login link
			hold(o.CreatedAt, switchedAt.Add(LoginLife))
		}
	}
	return until
}

func isLagging(n *api.Node, t *api.Trust) bool {
	switch {
	case t.GetNext() != nil:
		return !slices.Contains(n.Facts.GetRoots(), ca.Digest(t.Next.GetCertificate()))
	case t.GetPrevious() != nil:
		return n.Facts.GetIssuer() != ca.Digest(t.Current.GetCertificate())
	}
	return false
}

// Progress returns the state of a rotation of the CA in words, or "stable" without one.
func Progress(v state.View) string {
	t := v.Cluster().GetTrust()
	wait := func(what string) string {
		if names := Lagging(v); len(names) > 0 {
			what += "; waiting for " + strings.Join(names, ", ")
		}
		return what
	}
	until := heldUntil(v)
	switch {
	case needsNextCA(t):
		return "waiting for a former engine to leave, to replace the CA whose key it has"
	case t.GetNext() != nil:
		return wait("distributing the new CA to all nodes")
	case t.GetPrevious() != nil && len(Lagging(v)) == 0 && time.Now().Before(until):
		return fmt.Sprintf("keeping the old CA for its join tokens and logins until %s; "+
			"`orch cluster ca rotate` drops it now", until.Format("2006-01-02 15:04 MST"))
	case t.GetPrevious() != nil:
		return wait("renewing all nodes' certificates with the new CA")
	}
	return api.TrustStable
}
