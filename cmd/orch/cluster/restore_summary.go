package cluster

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/membership/datadir"
	"orch/engine/verdict"
	"orch/internal/shellwords"
)

const rehearsalNote = "This is a rehearsal: it writes to no target, orders no certificate, sends no webhook and " +
	"runs no scheduled job."

// restoreSummary is the result of a restore, and the last line of its JSON output.
type restoreSummary struct {
	State   string           `json:"state"` // end
	Cluster string           `json:"cluster"`
	TakenAt time.Time        `json:"taken_at"` // of the state
	Volumes []restoredVolume `json:"volumes"`
	// Problems has what isn't back, other than volumes.
	Problems []string `json:"problems"`
	Notes    []string `json:"notes"`

	Stacks    []string `json:"stacks"`  // those that are back
	Seconds   int      `json:"seconds"` // that this run has taken
	Rehearsal bool     `json:"rehearsal"`
}

type restoredVolume struct {
	ID      string    `json:"id"`
	Node    string    `json:"node"`
	TakenAt time.Time `json:"taken_at,omitzero"` // of its backup; zero: it isn't from one
	Problem string    `json:"problem,omitempty"` // why it isn't back
	// Archive is the id of the volume from which it was replayed, if it was. TakenAt is then the time that it reached.
	Archive string `json:"archive,omitempty"`
}

// summary prints what is back and how old it is. It returns an error unless that is everything.
func (r *recovery) summary(cluster string) error {
	s := r.summarize(cluster)
	missing := len(s.Problems)
	for _, v := range s.Volumes {
		if v.Problem != "" {
			missing++
		}
	}
	if r.json {
		if err := json.NewEncoder(r.cmd.OutOrStdout()).Encode(s); err != nil {
			return err
		}
	} else {
		r.print(s)
	}
	if missing > 0 {
		return cli.Exit(1, "orch: not everything is back: `orch doctor` has the next steps, and running this "+
			"command again continues the restore")
	}
	return nil
}

func (r *recovery) summarize(cluster string) restoreSummary {
	s := restoreSummary{
		State: "end", Cluster: cluster, TakenAt: r.record.TakenAt,
		Volumes: []restoredVolume{}, Problems: []string{}, Notes: []string{}, Stacks: []string{},
		Seconds: int(time.Since(r.started).Seconds()), Rehearsal: r.record.Rehearsal,
	}
	for _, v := range r.volumes {
		if result, isListed := r.summarizeVolume(v); isListed {
			s.Volumes = append(s.Volumes, result)
		}
	}
	s.Notes = append(s.Notes, r.emptiedNotes()...)
	for _, stack := range r.stacks {
		if svc := lateService(stack); svc != nil {
			s.Problems = append(s.Problems,
				fmt.Sprintf("Service %s/%s is not back: %s", stack.Stack, svc.Name, whyLate(stack, svc)))
		} else if !stack.Stopped && !stack.Removed {
			s.Stacks = append(s.Stacks, stack.Stack)
		}
	}
	for _, e := range r.lateEngines {
		s.Problems = append(s.Problems, fmt.Sprintf("Engine %s has no vote yet: %s", e.Name, cmp.Or(e.Reason, e.State)))
	}
	for _, former := range r.record.Nodes {
		if !slices.ContainsFunc(r.nodes, func(n *api.Node) bool { return n.Name == former.Name }) {
			s.Notes = append(s.Notes, removedNote(former, r.nodes))
		}
	}
	if at := r.record.Earlier; !at.IsZero() {
		s.Notes = append(s.Notes, fmt.Sprintf("This state is from a cluster that was itself restored. If that was "+
			"only a test, reset the hosts, and restore with --at %s.",
			at.Add(-time.Second).UTC().Format(time.RFC3339)))
	}
	if s.Rehearsal {
		s.Notes = append(s.Notes, rehearsalNote,
			"To end it, run `orch bootstrap --reset` on these hosts, with --delete-data if they have Docker.")
	} else if !slices.ContainsFunc(r.nodes, r.isEngineAtFormerAddress) {
		s.Notes = append(s.Notes, "All engines have new addresses, so other people's contexts can't find them: "+
			"`orch operator rm NAME` and then `orch operator add NAME`, with the same rights, write a new one. "+
			"Point the DNS records of routes at the new hosts.")
	}
	return s
}

// summarizeVolume returns what has become of a volume. The summary doesn't list those that had nothing to restore.
func (r *recovery) summarizeVolume(v *api.VolumeStatus) (result restoredVolume, isListed bool) {
	result = restoredVolume{ID: v.Id, Node: v.Node}
	if v.Problem != "" {
		result.Problem = r.whyNotBack(v)
		return result, true
	}
	op := r.recoveries[v.Row.Key()]
	isFromBackup := op != nil && op.Generation == v.Row.Generation && op.Target == v.Row.NodeId
	if isFromBackup {
		result.TakenAt = cmp.Or(op.Replay.GetReached(), op.TakenAt).AsTime()
		result.Archive = op.Replay.GetHistory()
		return result, true
	}
	// Any other volume is listed as found on its node, unless it was only created after the restore, as a replica that
	// has started empty was.
	hasData := v.Row.Exists && !v.Unpinned
	isNew := !v.Row.Restored && v.Row.CreatedAt.AsTime().After(r.record.TakenAt)
	return result, hasData && !isNew
}

// whyNotBack explains the problem of a volume, with what the operator can do about it.
func (r *recovery) whyNotBack(v *api.VolumeStatus) string {
	op := r.recoveries[v.Row.Key()]
	switch {
	case r.isLost(v) && r.hasSurvivor(v):
		return "other replicas have newer data than a backup, so it waits for your choice: " + v.Advice
	case r.isUnsavedReplica(v):
		return "it is a replica, and only starts empty once the backups of its service are restored"
	case !r.backedUp[v.Id]:
		return "it has no backup, so its tasks wait: " + v.Advice
	case r.failures[v.Row.Key()] != "":
		return r.failures[v.Row.Key()]
	case op.GetReason() != "" && op.Replay != nil:
		return "its recovery from the archive failed: " + op.Reason // which names the way out
	case op.GetReason() != "":
		return fmt.Sprintf("its recovery failed: %s; if that backup is at fault, `orch backup ls %s` "+
			"lists older ones for `orch volume recover %[2]s --backup ID`", op.Reason, v.Id)
	}
	return fmt.Sprintf("%s; `orch volume recover %s` restores its backup", v.Problem, v.Id)
}

// isEngineAtFormerAddress reports whether a node is an engine at the address of one of the backup's nodes.
func (r *recovery) isEngineAtFormerAddress(n *api.Node) bool {
	hadAddress := func(f datadir.FormerNode) bool { return f.Address == api.OperatorEndpoint(n) }
	return n.Role == api.RoleEngine && slices.ContainsFunc(r.record.Nodes, hadAddress)
}

func removedNote(n datadir.FormerNode, nodes []*api.Node) string {
	var labels []string
	for _, key := range slices.Sorted(maps.Keys(n.Labels)) {
		if !slices.ContainsFunc(nodes, func(other *api.Node) bool { return other.Labels[key] == n.Labels[key] }) {
			labels = append(labels, key+"="+n.Labels[key])
		}
	}
	if len(labels) == 0 {
		return fmt.Sprintf("The old node %s has no successor, and is removed.", n.Name)
	}
	return fmt.Sprintf("The old node %s has no successor, and is removed; `orch node label NODE %s` gives another one "+
		"its labels.", n.Name, shellwords.Join(labels))
}

func (r *recovery) print(s restoreSummary) {
	out := r.cmd.OutOrStdout()
	fmt.Fprintln(out)
	r.say("Cluster %q is restored on %s, with its state of %s.",
		s.Cluster, cli.Counted(len(r.nodes), "node"), age(s.TakenAt))
	if len(s.Volumes) > 0 {
		columns := term.NewColumns(out)
		columns.Row("VOLUME", "NODE", "DATA")
		for _, v := range s.Volumes {
			data := "found on its node"
			if v.Problem != "" {
				data = "NOT BACK"
			} else if v.Archive != "" {
				data = "archive up to " + age(v.TakenAt)
			} else if !v.TakenAt.IsZero() {
				data = "backup of " + age(v.TakenAt)
			}
			columns.Row(v.ID, v.Node, data)
		}
		_ = columns.Flush() // as for all other lines
	}
	for _, v := range s.Volumes {
		if v.Problem != "" {
			r.say("Volume %s is not back: %s", v.ID, v.Problem)
		}
	}
	if len(s.Stacks) > 0 {
		r.say("Stacks that are back: %s.", strings.Join(s.Stacks, ", "))
	}
	for _, line := range slices.Concat(s.Problems, s.Notes) {
		r.say("%s", line)
	}
	r.say("This run took %s.", time.Duration(s.Seconds)*time.Second)
}

func whyLate(stack *api.StackStatus, svc *api.ServiceStatus) string {
	v := verdict.OfService(stack, svc)
	return cmp.Or(v.Why(), verdict.HealthWords(v.Health.State))
}

// age returns a time with its age: "2006-01-02 15:04:05 (3h old)".
func age(t time.Time) string {
	return fmt.Sprintf("%s (%s old)", t.Local().Format(time.DateTime), cli.Ago(timestamppb.New(t)))
}
