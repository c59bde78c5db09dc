package membership

import (
	"context"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/membership/datadir"
	"orch/engine/membership/enroll"
	"orch/engine/security/ca"
	"orch/engine/security/seal"
	"orch/engine/state"
)

// A cluster is created in two steps. Create runs before the engine starts, and writes the CA and the first membership
// to the data folder. CreateCluster runs whenever an engine starts to lead. The first time, it moves the CA into the
// log. It deletes the folder's copy last, so after a crash it continues with what is missing.

// Create sets a data directory up for the first engine of a new cluster, with a CA, a data
// key and a certificate. It does nothing if the host is in a cluster already.
func Create(f *datadir.Folder, cluster, node, address string) error {
	if f.Membership() != nil {
		return nil
	}
	authority, err := ca.New()
	if err != nil {
		return err
	}
	key, err := authority.Key()
	if err != nil {
		return err
	}
	data := seal.NewKey()
	// Write the keys before the membership, so that a directory with a membership always has them.
	err = f.UpdateKeys(func(k *datadir.Keys) {
		k.Data = data[:]
		k.Authority = key
		k.Certificate = authority.Certificate()
	})
	if err != nil {
		return err
	}
	keys, err := f.Keys()
	if err != nil {
		return err
	}
	cert, err := authority.Sign(ca.Subject{Role: ca.Engine, ID: f.ID}, keys.Node.Public())
	if err != nil {
		return err
	}
	m := &api.Membership{
		ClusterId: datadir.NewID(), ClusterName: cluster, NodeId: f.ID, Name: node, Role: string(ca.Engine),
		Certificate: cert, Roots: [][]byte{authority.Certificate()},
	}
	if address != "" {
		m.Engines = []*api.Peer{{NodeId: f.ID, Name: node, Address: address}}
	}
	return f.SetMembership(m)
}

// CreateCluster creates the rows of a new cluster and of this engine, if they are missing. On a
// recovered engine, it removes the lost ones.
func (m *Member) CreateCluster(ctx context.Context) error {
	if err := m.removeLostEngines(ctx); err != nil {
		return err
	}
	keys, err := m.Folder.Keys()
	if err != nil {
		return err
	}
	if keys.Authority == nil {
		return nil // only the first engine has the CA's key in its folder, and only until the rows exist
	}
	now := timestamppb.Now()
	own := m.Folder.Membership()
	if m.Store.View().Cluster() == nil {
		trust, err := enroll.NewTrust(keys.Certificate, keys.Authority, m.Enroll.Key)
		if err != nil {
			return err
		}
		// The three "Recorded" flags mark migrations as done that only a cluster from an older orch needs.
		_, err = m.Store.Propose(ctx, &api.Command{Time: now, Kind: &api.Command_PutCluster{PutCluster: &api.Cluster{
			Id: own.ClusterId, Name: own.ClusterName, Version: state.CommandSet, CreatedAt: now, Trust: trust,
			VolumesRecorded: true, GrantsRecorded: true, RegistriesRecorded: true,
		}}})
		if err != nil {
			return err
		}
	}
	if m.Store.View().Node(m.ID) == nil {
		n, err := enroll.FirstEngine(m.ID, own.Name, m.Address, keys.Node.Public())
		if err != nil {
			return err
		}
		_, err = m.Store.Propose(ctx, &api.Command{Time: now, Kind: &api.Command_PutNode{PutNode: n}})
		if err != nil {
			return err
		}
	}
	return m.Folder.UpdateKeys(func(k *datadir.Keys) { k.Authority, k.Certificate = nil, nil })
}

// removeLostEngines removes the other engines of a cluster that was recovered from this one. The recovery has
// only removed them from raft's servers. With their rows, they would be added again, with logs that may contradict it.
func (m *Member) removeLostEngines(ctx context.Context) error {
	settings, err := m.Folder.Settings()
	if err != nil || !settings.Alone { // Alone is only set by a recovery
		return err
	}
	for _, n := range m.Store.View().Nodes() {
		if n.Role != string(ca.Engine) || n.Id == m.ID {
			continue
		}
		_, err := m.Store.Propose(ctx, &api.Command{
			Time: timestamppb.Now(), Kind: &api.Command_RemoveNode{RemoveNode: &api.RemoveNode{Id: n.Id}},
		})
		if err != nil {
			return err
		}
	}
	// After a restart, this engine only knows its last snapshot until it has a leader. That snapshot must show the
	// removals, or the lost engines could come back with a quorum among them, and be accepted as its leaders.
	if err := m.Store.Snapshot(); err != nil {
		return err
	}
	return m.Folder.UpdateSettings(func(s *datadir.Settings) { s.Alone = false })
}
