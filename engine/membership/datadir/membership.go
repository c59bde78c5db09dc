package datadir

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/internal/atomicfile"
)

// Membership returns the host's membership of a cluster, or nil if it has none.
func (f *Folder) Membership() *api.Membership {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.membership
}

// OtherEngines returns the cluster's other engines, as far as a host knows them.
func (f *Folder) OtherEngines() []*api.Peer {
	all := slices.Clone(f.Membership().GetEngines())
	return slices.DeleteFunc(all, func(p *api.Peer) bool { return p.NodeId == f.ID })
}

// Credentials returns the node's credentials. They have no key while the keys are locked.
func (f *Folder) Credentials() ca.Credentials {
	f.mu.Lock()
	defer f.mu.Unlock()
	c := ca.Credentials{
		Certificate: f.membership.GetCertificate(), Roots: f.membership.GetRoots(), Bridges: f.membership.GetBridges(),
	}
	for _, e := range f.membership.GetEngines() {
		c.Engines = append(c.Engines, e.NodeId)
	}
	if f.unlockedKeys != nil {
		c.Key = f.unlockedKeys.Node
	}
	return c
}

// SetMembership stores the membership. If m has no certificate or no engines, the old ones stay. The leader only
// includes a certificate when it has just signed one.
func (f *Folder) SetMembership(m *api.Membership) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	m = proto.CloneOf(m)
	m.Renew = false // it asks for a new certificate now, and isn't worth keeping
	if len(m.Certificate) == 0 {
		m.Certificate = f.membership.GetCertificate()
	}
	if len(m.Engines) == 0 {
		m.Engines = f.membership.GetEngines()
	}
	return f.writeMembership(m)
}

// SetEngines replaces the engines in the stored membership, and nothing else.
func (f *Folder) SetEngines(engines []*api.Peer) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.membership == nil {
		return errors.New("this host is in no cluster")
	}
	m := proto.CloneOf(f.membership)
	m.Engines = engines
	return f.writeMembership(m)
}

func (f *Folder) readMembership() error {
	b, err := os.ReadFile(f.path("membership.json"))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot read this host's membership: %w", err)
	}
	m := &api.Membership{}
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(b, m); err != nil {
		return fmt.Errorf("%s is corrupt (%w): restore it from a backup, or leave the cluster and join again",
			f.path("membership.json"), err)
	}
	f.membership = m
	return nil
}

// writeMembership stores m if it differs; f.mu is held.
func (f *Folder) writeMembership(m *api.Membership) error {
	if proto.Equal(m, f.membership) {
		return nil
	}
	b, err := protojson.MarshalOptions{UseProtoNames: true, Multiline: true}.Marshal(m)
	if err != nil {
		return err
	}
	if err := atomicfile.WriteFile(f.path("membership.json"), b, 0o600); err != nil {
		return fmt.Errorf("cannot write this host's membership: %w", err)
	}
	f.membership = m
	return nil
}
