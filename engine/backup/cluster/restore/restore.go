// Package restore makes a host the only engine of a cluster that has lost its engines, either from a backup or from the
// host's own log. No engine may be running in the data folder.
package restore

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/api/repository"
	"orch/engine/backup/cluster"
	"orch/engine/backup/target"
	"orch/engine/image/layerfile"
	"orch/engine/membership/datadir"
	"orch/engine/membership/enroll"
	"orch/engine/security/ca"
	"orch/engine/security/seal"
	"orch/engine/state"
	"orch/engine/store"
	"orch/engine/store/backup"
	"orch/engine/volume"
	"orch/internal/restic"
)

// A restore writes to the data folder in this order, so that it can be repeated after a crash:
//
//  1. the record of the restore, which shows that a log in the folder is only from an attempt (beginRestore)
//  2. the layers of images, if the backup has them, and the backup's data key
//  3. a new log that starts with the backup's state, in which this host has replaced the old engines
//  4. the membership, with the host's certificate. From then on, the folder belongs to a cluster.

// Host describes the host that a cluster is restored on.
type Host struct {
	Node, Address string
	Source        string   // identifies the request, so that a repeated command recognizes its own work
	Hosts         []string // the names of the hosts that replace all old nodes; empty: the workers stay
	Rehearsal     bool     // the restore is a test, and the new cluster never writes to its backup targets
}

// FromFile sets a data directory up for the only engine of a backup's cluster. The cluster's other engines are
// removed. Its workers stay, unless host.Hosts replace them. After an error, it may be called again.
func FromFile(f *datadir.Folder, from io.Reader, host Host) error {
	header, s, err := backup.Read(from)
	if err != nil {
		return err
	}
	if s.View().IsRehearsal() && !host.Rehearsal {
		return errors.New("this is the backup of a rehearsal: restore one of the real cluster")
	}
	if err := beginRestore(f, recordOf(header, s.View(), host)); err != nil {
		return err
	}
	return restore(f, header, s.View(), host)
}

// FromTarget is like FromFile for a backup of the key file's cluster on a target; at and id are as in
// cluster.Wanted. The images come back, too. From then on, the cluster reaches the target as the key file does.
func FromTarget(
	ctx context.Context, f *datadir.Folder, from restic.KeyFile, at time.Time, id string, host Host,
) error {
	location, err := restic.ParseURL(from.URL)
	if err == nil {
		err = location.Check(from.Access)
	}
	if err != nil {
		return err
	}
	layers := &layerfile.Store{Dir: filepath.Join(f.Dir, datadir.Layers)}
	work := cluster.WorkDir(layers.Dir)
	defer os.RemoveAll(work)
	repo := from.Repository(api.RepositoryPath(api.ClusterSubject))
	repo.ReadOnly = host.Rehearsal
	wanted := cluster.Wanted{ClusterID: from.ClusterID, Cluster: from.Cluster, At: at, Backup: id}
	folder, err := cluster.Fetch(ctx, repo, wanted, work)
	if err != nil {
		return err
	}
	header, s, err := folder.ReadState()
	if err != nil {
		return err
	}
	// Unlike a file, this can't be the backup of a rehearsal, which never writes to its targets.
	t, err := targetAt(header, s.View(), from)
	if err != nil {
		return err
	}
	record := recordOf(header, s.View(), host)
	record.Target = t.Name
	if err := beginRestore(f, record); err != nil {
		return err
	}
	if err := layers.Take(folder.Layers()); err != nil {
		return fmt.Errorf("cannot store the backup's images: %w", err)
	}
	return restore(f, header, s.View(), host, &api.Command{Kind: &api.Command_PutBackupTarget{PutBackupTarget: t}})
}

// IsChoice reports whether an error of FromTarget lists backups, one of which the operator has to name.
func IsChoice(err error) bool { return errors.As(err, new(cluster.ChoiceError)) }

// targetAt returns the row of a key file's target, with the URL and the credentials of the file.
func targetAt(header backup.Header, v state.View, from restic.KeyFile) (*api.BackupTarget, error) {
	key, err := seal.KeyOf(header.DataKey)
	if err != nil {
		return nil, err
	}
	// Several targets may have the same key. Then the name in the key file decides.
	var t *api.BackupTarget
	for _, other := range v.BackupTargets() {
		if other.KeyDigest == restic.KeyDigest(from.Key) && (t == nil || other.Name == from.Target) {
			t = proto.CloneOf(other)
		}
	}
	if t == nil {
		return nil, errors.New("the backup's cluster has no target with this recovery key")
	}
	secrets := &api.BackupSecrets{RecoveryKey: from.Key, Access: repository.AccessMessage(from.Access)}
	t.Url = from.URL
	t.Sealed, err = target.Seal(key, t.Name, secrets)
	return t, err
}

// isReplaced reports whether the restore removes a node of the backup.
func (host Host) isReplaced(n *api.Node) bool {
	if len(host.Hosts) > 0 || host.Rehearsal {
		return true // other hosts replace all nodes, or the nodes stay with the real cluster
	}
	return n.Role == string(ca.Engine) || n.Name == host.Node
}

func recordOf(header backup.Header, v state.View, host Host) *datadir.Restored {
	record := &datadir.Restored{
		Source: host.Source, Hosts: host.Hosts, Rehearsal: host.Rehearsal,
		TakenAt: header.CreatedAt, At: time.Now().UTC(),
	}
	if l := v.Cluster().GetLineage(); l != nil {
		record.Earlier = l.StartedAt.AsTime() // when the backup's cluster was itself restored
	}
	for _, n := range v.Nodes() {
		former := datadir.FormerNode{
			ID: n.Id, Name: n.Name, Removed: host.isReplaced(n), Availability: n.Availability, Labels: n.Labels,
		}
		if n.Role == string(ca.Engine) {
			former.Address = api.OperatorEndpoint(n)
		}
		record.Nodes = append(record.Nodes, former)
	}
	return record
}

// beginRestore stores the record of a restore. Only the log of one that was interrupted may be replaced.
func beginRestore(f *datadir.Folder, record *datadir.Restored) error {
	earlier, err := f.Restored()
	if err != nil {
		return err
	}
	isRepeated := earlier != nil
	if f.Membership() != nil || (!isRepeated && f.HasLog()) {
		return fmt.Errorf("%s has the log of a cluster already: `orch cluster leave --force` deletes it", f.Dir)
	}
	if isRepeated {
		if err := f.RemoveLog(); err != nil {
			return err
		}
	}
	return f.SetRestored(record)
}

// restore writes the log and then the membership, which completes the restore. It applies changes to the state.
func restore(f *datadir.Folder, header backup.Header, v state.View, host Host, changes ...*api.Command) error {
	key, err := seal.KeyOf(header.DataKey)
	if err != nil {
		return err
	}
	// Keys.Log records that this host has a log, so that a missing one counts as lost.
	if err := f.UpdateKeys(func(k *datadir.Keys) { k.Data, k.Log = key[:], true }); err != nil {
		return err
	}
	keys, err := f.Keys()
	if err != nil {
		return err
	}
	// v stays as the backup has it, and s collects the changes. Stacks get their whole ttl again, as a release that the
	// backup lacks may have renewed it.
	s := v.WithRenewedTTLs(time.Now())
	// This precedes the takeover, because it derives rows from the slots and nodes that the backup has.
	if err := restoreVolumes(s); err != nil {
		return fmt.Errorf("cannot record the backup's volumes: %w", err)
	}
	self, err := enroll.FirstEngine(f.ID, host.Node, host.Address, keys.Node.Public())
	if err != nil {
		return err
	}
	if former := v.NodeNamed(host.Node); former != nil {
		self.Labels, self.Availability = former.Labels, former.Availability
	}
	if err := apply(s, takeoverCommands(v, host, self, changes)...); err != nil {
		return fmt.Errorf("cannot make this host the cluster's engine: %w", err)
	}
	// The takeover has removed engines, but must not start a rotation of the CA: workers and contexts that followed it
	// would no longer trust this backup, if it has to be restored again.
	keepCA := &api.SetCluster{Generation: s.View().Cluster().Generation, Trust: v.Cluster().Trust}
	if err := apply(s, &api.Command{Kind: &api.Command_SetCluster{SetCluster: keepCA}}); err != nil {
		return fmt.Errorf("cannot keep the backup's CA: %w", err)
	}
	config := store.Config{Dir: f.Dir, NodeID: f.ID, Address: host.Address, Key: keys.Disk}
	if err := store.Seed(config, s.View()); err != nil {
		return err
	}
	// No engine runs yet, so the host signs its own certificate with the CA in the restored state.
	csr, err := ca.Request(keys.Node)
	if err != nil {
		return err
	}
	m, err := (&enroll.Server{Store: frozen{s}, Key: key}).Sign(f.ID, csr)
	if err != nil {
		return err
	}
	return f.SetMembership(m)
}

// takeoverCommands returns the commands that start a new lineage, and replace the backup's engines with the node self.
func takeoverCommands(v state.View, host Host, self *api.Node, changes []*api.Command) []*api.Command {
	lineage := cluster.NewLineage(v, rand.Text(), time.Now())
	lineage.Rehearsal = host.Rehearsal
	commands := []*api.Command{{Kind: &api.Command_SetCluster{SetCluster: &api.SetCluster{Lineage: lineage}}}}
	commands = append(commands, changes...)
	for _, n := range v.Nodes() {
		if host.isReplaced(n) {
			remove := &api.Command_RemoveNode{RemoveNode: &api.RemoveNode{Id: n.Id}}
			commands = append(commands, &api.Command{Kind: remove})
		}
	}
	return append(commands, &api.Command{Kind: &api.Command_PutNode{PutNode: self}})
}

// apply applies commands directly to a state that has no log yet. It stops at the first error.
func apply(s *state.State, commands ...*api.Command) error {
	for _, c := range commands {
		c.Time, c.Version = timestamppb.Now(), state.CommandSet
		if err := s.Apply(s.View().Index()+1, c).Err; err != nil {
			return err
		}
	}
	return nil
}

// restoreVolumes gives the volumes in a backup of an older release their rows, so that no task starts without them, and
// protects what may have changed since the backup. This host gets its volumes back once it reports their data.
func restoreVolumes(s *state.State) error {
	raise := &api.Command{Kind: &api.Command_SetCluster{SetCluster: &api.SetCluster{Version: state.CommandSet}}}
	if err := apply(s, raise); err != nil { // no older engine is left that would prevent it
		return err
	}
	for !s.View().Cluster().GetVolumesRecorded() { // Migrate sets this with its last batch
		if err := apply(s, volume.Migrate(s.View())...); err != nil {
			return err
		}
	}
	return apply(s, commandsAfterRestore(s.View(), time.Now())...)
}

// frozen is a state that can't be changed.
type frozen struct{ *state.State }

func (frozen) Propose(context.Context, *api.Command) (state.Result, error) {
	return state.Result{}, errors.New("this state is read-only")
}
