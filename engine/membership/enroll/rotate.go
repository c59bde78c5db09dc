package enroll

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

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

func isRotating(t *api.Trust) bool { return t.GetNext() != nil || t.GetPrevious() != nil }

// Rotate starts the replacement of the CA. Step advances it.
func (s *Server) Rotate(ctx context.Context) error {
	c := s.Store.View().Cluster()
	if isRotating(c.GetTrust()) {
		return connect.NewError(connect.CodeFailedPrecondition,
			fmt.Errorf("the CA is being replaced already: %s", Progress(s.Store.View())))
	}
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

// Step advances a rotation of the CA if all nodes that are up are ready. Nodes that are down verify the new CA by its
// bridges later. Without a rotation, Step does nothing. The leader calls it periodically.
func (s *Server) Step(ctx context.Context) error {
	v := s.Store.View()
	c := v.Cluster()
	if !isRotating(c.GetTrust()) || len(Lagging(v)) > 0 {
		return nil
	}
	if c.Trust.Previous != nil {
		return s.dropPreviousCA(ctx, c)
	}
	return s.switchToNextCA(ctx, c)
}

// dropPreviousCA ends the second phase of a rotation.
func (s *Server) dropPreviousCA(ctx context.Context, c *api.Cluster) error {
	t := proto.CloneOf(c.Trust)
	t.Since = timestamppb.Now()
	t.Previous = nil
	if err := s.setTrust(ctx, c, t); err != nil {
		return err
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

// Lagging returns the names of the nodes that are up but not ready for the rotation's next step: they don't
// trust the next CA yet, or still have a certificate of the previous one.
func Lagging(v state.View) []string {
	t := v.Cluster().GetTrust()
	var names []string
	for _, n := range v.Nodes() {
		if n.Status == api.NodeUp && isLagging(n, t) {
			names = append(names, n.Name)
		}
	}
	return names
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
	switch {
	case t.GetNext() != nil:
		return wait("distributing the new CA to all nodes")
	case t.GetPrevious() != nil:
		return wait("renewing all nodes' certificates with the new CA")
	}
	return api.TrustStable
}
