package bootstrap

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/membership/datadir"
	"orch/internal/shellwords"
)

// Restore makes Run bring back the cluster of a backup, instead of founding one.
type Restore struct {
	From      string   // the backup, for people
	Source    string   // as in datadir.Restored
	Rehearsal bool     // likewise
	Programs  []string // that each host needs for it
	// Args are further arguments of `orch host restore`, and Input is its standard input, which has the secrets.
	Args  []string
	Input []byte
	// Begin, if set, is called before the first change, unless the run continues a restore. An error ends the run.
	Begin func() error
	// Choose gets a text that lists backups, such as forks, and returns the id of one.
	Choose func(list string) (string, error)
	// Finish is called once all hosts are nodes, with what Options.Connect has returned.
	Finish func(context.Context, Cluster, *datadir.Restored) error
}

// inheritFor is how long after a restore a new host takes the place of the former node with its name, even without
// Options.Restore.
const inheritFor = 7 * 24 * time.Hour

// restoredOf returns the record of the restore that a cluster came from, or nil.
func restoredOf(all []*HostState, cluster string) *datadir.Restored {
	for _, s := range all {
		if s.Facts.isMemberOf(cluster) && s.Facts.Restored != nil {
			return s.Facts.Restored
		}
	}
	return nil
}

// checkRestored returns an error if a host's membership conflicts with a restore. requested is the restore of this run,
// and record is the earlier one that the hosts' cluster came from. Either may be nil. If both are set and have the same
// source, the run continues its own interrupted work.
func checkRestored(all []*HostState, requested *Restore, record *datadir.Restored) error {
	const giveUp = "remove it from the inventory, or run `orch cluster leave --force` on it, which keeps its volumes"
	for _, s := range all {
		cluster, node, role := s.Facts.member()
		if cluster == "" {
			continue
		}
		switch {
		case requested != nil && requested.Rehearsal && !isInRehearsal(record, node):
			return fmt.Errorf("a rehearsal needs spare hosts, but %s is a node of cluster %q", s, s.Facts.clusterName())
		// A restored cluster keeps its id, so a host that has survived from the old one would pass for a member.
		case record.Node(node) != nil && record.Node(node).Removed:
			return fmt.Errorf("%s is still a node of the cluster from before the restore: %s", s, giveUp)
		case requested == nil:
			continue // the remaining cases only stand in the way of a requested restore
		case record == nil && role == api.RoleEngine:
			return fmt.Errorf("a restore needs empty hosts, but %s is an engine of cluster %q, whose state may be "+
				"newer than the backup\n  to keep that cluster, omit --restore; if it has lost its quorum, run "+
				"`orch cluster recover` on %[1]s\n  to give it up, %[3]s", s, s.Facts.clusterName(), giveUp)
		case record != nil && record.Rehearsal && !requested.Rehearsal:
			return errors.New("these hosts run a rehearsal, which never becomes the real cluster: " +
				"`orch bootstrap --reset` removes it, with --delete-data if they have Docker; --rehearse continues it")
		case record != nil && record.Source != requested.Source:
			return fmt.Errorf("a restore needs empty hosts, but these have a cluster that was restored from another "+
				"backup, of %s: `orch bootstrap --reset` removes it", record.TakenAt.Format(time.RFC3339))
		}
	}
	if requested == nil || record != nil {
		return nil
	}
	// Workers are reported last, because an engine's error also says how to keep the cluster.
	for _, s := range all {
		if s.Facts.clusterID() != "" {
			return fmt.Errorf("a restore needs empty hosts, but %s is a worker of cluster %q: %s",
				s, s.Facts.clusterName(), giveUp)
		}
	}
	return nil
}

// clusterName returns the name of the cluster that the host is in, or else its id.
func (f *Facts) clusterName() string {
	id, _, _ := f.member()
	return cmp.Or(f.Status.GetClusterName(), f.ClusterName, id)
}

// restore makes the host the only engine of the backup's cluster. It calls itself with chosen, a further flag, once the
// operator has picked one of several backups.
func (h *hostRun) restore(ctx context.Context, chosen ...string) error {
	in := bytes.NewReader(h.Restore.Input)
	var names []string
	for _, s := range h.all {
		names = append(names, s.Name)
	}
	out, err := h.orch(ctx, h.HostState, in, "restore", slices.Concat(h.Restore.Args, chosen, []string{
		"--name", h.Name, "--advertise", h.engineAddress(h.run.Port), "--hosts", strings.Join(names, ","),
	})...)
	var result HostRestored
	parseErr := json.Unmarshal([]byte(out), &result)
	// If several backups fit, the command fails and prints them. So its output counts before its error.
	if result.Choice != "" {
		id, err := h.Restore.Choose(result.Choice)
		if err != nil {
			return err
		}
		return h.restore(ctx, "--backup="+id)
	}
	if err != nil {
		return err
	}
	if parseErr != nil {
		return parseErr
	}
	h.restored, h.Cluster = result.Restored, result.Cluster // no other host is at work yet
	return nil
}

// HostRestored is the output of `orch host restore`.
type HostRestored struct {
	Cluster  string            `json:"cluster"` // name
	Restored *datadir.Restored `json:"restored"`
	Choice   string            `json:"choice,omitempty"` // for Restore.Choose, if the command has failed
}

// predecessor returns the node of the backup whose place the host takes, or nil.
func (h *hostRun) predecessor() *datadir.FormerNode {
	if h.restored == nil {
		return nil
	}
	if h.Restore == nil && time.Since(h.restored.At) > inheritFor {
		return nil
	}
	return h.restored.Named(h.Name)
}

// inherited merges a host's own labels over its predecessor's. The predecessor may be nil.
func inherited(own map[string]string, former *datadir.FormerNode) map[string]string {
	if former == nil {
		return own
	}
	all := map[string]string{}
	maps.Copy(all, former.Labels)
	maps.Copy(all, own)
	return all
}

// vacate removes a predecessor that is still a node, as workers are after `orch cluster restore`. The restored state
// shows it as up until it has missed its heartbeats.
func (h *hostRun) vacate(ctx context.Context, c Cluster, former *datadir.FormerNode) error {
	wait, cancel := context.WithTimeout(ctx, h.Patience)
	defer cancel()
	err := poll(wait, func() (bool, error) {
		nodes, err := c.Nodes(wait)
		i := slices.IndexFunc(nodes, func(n *api.Node) bool { return n.Id == former.ID })
		switch {
		case err != nil:
			return false, err
		case i < 0: // it is removed already
			return true, nil
		case nodes[i].Status == api.NodeUp:
			return false, nil
		}
		return true, c.RemoveNode(wait, former.ID)
	})
	if err != nil && wait.Err() != nil && ctx.Err() == nil {
		return fmt.Errorf("another host is still up as node %q: add name= to this one's line", former.Name)
	}
	// Abandoning its volumes would remove the node, but let their tasks start on empty ones.
	if refusal, ok := errors.AsType[*connect.Error](err); ok && refusal.Code() == connect.CodeFailedPrecondition {
		return fmt.Errorf("it can't take the place of the former node %q: %s\n  %s",
			former.Name, refusal.Message(), h.renameAdvice(former))
	}
	return err
}

// renameAdvice says how the host joins beside a predecessor that holds volumes. Under another name it inherits nothing,
// and without the labels, the volumes' tasks might fit on no node.
func (h *hostRun) renameAdvice(former *datadir.FormerNode) string {
	words := []string{keyName + "=" + former.Name + "-new"}
	for _, key := range slices.Sorted(maps.Keys(former.Labels)) {
		if _, isSet := h.Labels[key]; !isSet {
			words = append(words, shellwords.Quote(keyLabel+key+"="+former.Labels[key]))
		}
	}
	advice := fmt.Sprintf("or have this host join under another name: set `%s` in its line, and run the same command "+
		"again", strings.Join(words, " "))
	if h.Restore != nil {
		return advice + ", which recovers the volumes from their backups and removes the former node"
	}
	return fmt.Sprintf("%s; then `orch volume recover VOLUME` brings back each volume, and `orch node rm %s` removes "+
		"the former node", advice, former.Name)
}

// finishRestore has the caller bring back the data. That waits for all hosts, so that each volume can return to the
// successor of its node.
func (r *run) finishRestore(ctx context.Context) error {
	if r.Restore == nil {
		return nil
	}
	if len(r.failures()) > 0 {
		return errors.New("the cluster's state is back, but its data is only restored once all hosts are nodes: " +
			"fix the errors above, and run the same command again")
	}
	c, err := r.cluster(ctx, r.Patience)
	if err != nil {
		return err
	}
	return r.Restore.Finish(ctx, c, r.restored)
}
