package simulate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Played is the result of a Play.
type Played struct {
	// Outcome is the release's: succeeded, rolled_back, paused or failed; or needs_operator;
	// or under_way if it didn't end.
	Outcome, Reason string
	Took            time.Duration
	Events          []string // texts of Describe
	Notifications   []Notification
	Services        map[string]*ServicePlayed
	Moves           []*PlayedMove
	Refreshes       []*PlayedRefresh
	Volumes         map[string][]string // names of the nodes that have each volume or folder at the end, sorted

	started time.Time
}

// ServicePlayed is the result of a Play for one service.
type ServicePlayed struct {
	// Outcome is how the service's rollout has ended: succeeded, rolled_back, paused, failed,
	// needs_operator or under_way. For a service without a rollout it is unchanged, changed (no
	// task had to be replaced), created or removed; for a job that ran, succeeded or failed, or
	// rolled_back with the release.
	Outcome, Reason string
	Ops             []PlayedOp
	Unavailable     int // highest number of slots without a serving task
	Surge           int // highest number of tasks beside the slots
	Tasks           []PlayedTask
	Alerts          []*api.Alert // that are raised at the end
	NotRefreshed    string       // why its image is outdated at the end, and no refresh is expected
	Scaled          *Scaled      // from the start of the release; nil: the Play hasn't run autoscale for it
}

// PlayedOp is an op of a rollout, with short names of slots.
type PlayedOp struct {
	*api.Op
	At, Ended time.Duration // since the release began; Ended negative: it hasn't
	On        []string      // names of the nodes that its slots were on when the rollout began
}

// PlayedTask is a live task.
type PlayedTask struct {
	Slot, Node, State string
	Version           Version
	Serving           bool
}

// Notification is an event that a webhook of the playbook would get.
type Notification struct {
	To, Type, Text string
	At             time.Duration // since the release began
}

// Started returns when the release started.
func (p *Played) Started() time.Time { return p.started }

// finish completes the result once the Play has ended. number identifies its release.
func (r *recorder) finish(number uint64) *Played {
	p := r.result
	v := r.beforeRefresh
	rel := v.Release(r.play.After.Spec.Name, number)
	p.Outcome, p.Reason = rel.GetOutcome(), phrase.Reason(rel)
	p.Took = r.lastEntryAt.Sub(p.started)
	if rel.GetEndedAt() != nil {
		p.Took = rel.EndedAt.AsTime().Sub(p.started)
	}
	old := r.play.oldVersions()
	for _, name := range sortedKeys(p.Services) {
		s := p.Services[name]
		r.finishService(v, rel, name, old)
		// A release has no outcome of its own while one of its rollouts waits for an operator.
		isHalted := s.Outcome == "paused" || s.Outcome == "needs_operator"
		if p.Outcome == "" && isHalted {
			p.Outcome, p.Reason = s.Outcome, name+": "+s.Reason
		}
	}
	if p.Outcome == "" {
		p.Outcome, p.Reason = "under_way", r.world.whyUnfinished(rel)
	}
	p.Volumes = nodesByVolume(r.world.State.View(), r.play.After.Spec.Name)
	return p
}

// finishService completes one service's result. rel is nil if the release is no longer stored.
func (r *recorder) finishService(v state.View, rel *api.Release, name string, old oldVersions) {
	s := r.result.Services[name]
	svc := v.Service(spec.ServiceID(rel.GetStack(), name)) // nil if it was removed
	ro := v.Rollout(svc.GetRolloutId())
	if ro.GetRelease() != rel.GetNumber() {
		ro = nil // it belongs to another release
	}
	s.setOutcome(v, rel, ro, name, r.world.Now)
	for _, op := range ro.GetJournal() {
		// The first op is "begin", which records where the slots were.
		s.Ops = append(s.Ops, r.result.playedOp(v, ro.Journal[0].Places, op))
	}
	atEnd := r.world.State.View()
	if svc := atEnd.Service(svc.GetId()); svc != nil {
		s.Tasks = liveTasks(atEnd, svc, old)
		s.Alerts = svc.Alerts
	}
}

// nodesByVolume returns Played.Volumes.
func nodesByVolume(v state.View, stack string) map[string][]string {
	nodes := map[string][]string{}
	for _, row := range v.VolumesOf(stack) {
		if !row.InTrash() {
			nodes[row.Name()] = append(nodes[row.Name()], row.NodeName)
			slices.Sort(nodes[row.Name()])
		}
	}
	return nodes
}

// outcomeOfAction is the outcome of a service whose step of the release is done and has had no rollout.
var outcomeOfAction = map[string]string{
	"create": "created", "remove": "removed", "change": "changed", "scale": "changed",
	"rollout": "unchanged", "run": "succeeded", "reload": "changed",
}

// setOutcome sets the outcome of a service; ro is its rollout in the release, or nil.
func (s *ServicePlayed) setOutcome(v state.View, rel *api.Release, ro *api.Rollout, name string, now time.Time) {
	step := state.Step(rel, name)
	s.Reason = phrase.Reason(step)
	switch {
	case step == nil:
		s.Outcome = "unchanged"
	case step.Action == api.ActionRollout && ro != nil && len(ro.Journal) == 0: // the rollout never began
		s.Outcome = "unchanged"
		s.Reason = cmp.Or(phrase.Reason(ro), "its turn didn't come"+rollout.DescribePrerequisites(rel, name))
	case step.Action == api.ActionRollout && ro != nil:
		s.Outcome, s.Reason = ro.Outcome, phrase.Reason(ro)
		if s.Outcome == "" {
			s.Outcome = "under_way"
			s.Reason, _, _ = rollout.Waits(v, ro, now)
		}
	case step.State == api.StepDone:
		s.Outcome = outcomeOfAction[step.Action]
	case step.State == api.StepRestored:
		s.Outcome, s.Reason = "rolled_back", cmp.Or(s.Reason, phrase.Reason(rel))
	case step.State == api.StepFailed:
		s.Outcome = "failed"
	default:
		s.Outcome = "under_way"
	}
}

// playedOp converts an op. places has the node of each slot when the rollout began.
func (p *Played) playedOp(v state.View, places map[string]string, op *api.Op) PlayedOp {
	op = proto.CloneOf(phrase.Worded(op))
	var nodes []string
	for _, slot := range op.Slots {
		if n := v.Node(places[slot]); n != nil && !slices.Contains(nodes, n.Name) {
			nodes = append(nodes, n.Name)
		}
	}
	for _, ids := range [][]string{op.Slots, op.Failed, op.Removed} {
		for i := range ids {
			ids[i] = rollout.Short(ids[i])
		}
	}
	out := PlayedOp{Op: op, On: nodes, At: op.BegunAt.AsTime().Sub(p.started), Ended: -1}
	if op.EndedAt != nil {
		out.Ended = op.EndedAt.AsTime().Sub(p.started)
	}
	return out
}

func liveTasks(v state.View, svc *api.Service, old oldVersions) []PlayedTask {
	var all []PlayedTask
	for _, t := range v.TasksOf(svc.Id) {
		if st := t.Status.GetState(); !state.Ended(st) {
			all = append(all, PlayedTask{
				Slot: rollout.Short(t.SlotId), Node: v.Node(t.NodeId).GetName(), State: api.StateName(st),
				Version: old.classify(t),
				Serving: getsRequests(v, t),
			})
		}
	}
	slices.SortFunc(all, func(a, b PlayedTask) int {
		return cmp.Or(state.CompareSlots(a.Slot, b.Slot), cmp.Compare(a.Version, b.Version))
	})
	return all
}

// Ending returns the results as text, without times and nodes. `orch test` repeats a Play with the leader killed at
// each op, and requires the same text every time.
func (p *Played) Ending() string {
	var out strings.Builder
	fmt.Fprintf(&out, "release %s %s\n", p.Outcome, p.Reason)
	for _, name := range sortedKeys(p.Services) {
		s := p.Services[name]
		fmt.Fprintf(&out, "%s %s %s\n", name, s.Outcome, s.Reason)
		for _, op := range s.Ops {
			fmt.Fprintf(&out, "  %s: ok %t %s\n", rollout.Text(op.Op), op.Ok, phrase.Reason(op))
		}
		for _, t := range s.Tasks {
			fmt.Fprintf(&out, "  %s %s %s\n", t.Slot, t.Version, t.State)
		}
	}
	for _, m := range p.Moves {
		fmt.Fprintf(&out, "move of %s: %s after %s\n",
			strings.Join(m.Volumes, ", "), m.Outcome, strings.Join(m.Steps, ", "))
	}
	for _, r := range p.Refreshes {
		fmt.Fprintf(&out, "refresh of %s: %s\n", strings.Join(r.Services, ", "), r.Outcome)
	}
	return out.String()
}
