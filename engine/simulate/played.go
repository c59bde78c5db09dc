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
	// Outcome is that of the release: succeeded, rolled_back, paused or failed; or needs_operator;
	// or under_way if it didn't end.
	Outcome, Reason string
	Took            time.Duration
	Events          []string // texts of Describe
	Notifications   []Notification
	Services        map[string]*ServicePlayed
	Moves           []*PlayedMove
	Volumes         map[string][]string // names of the nodes that have each volume or folder at the end, sorted

	play    *Play
	world   *World
	started time.Time
	last    time.Time // of the newest entry
}

// ServicePlayed is the result of a Play for one service.
type ServicePlayed struct {
	// Outcome is that of the service's rollout: succeeded, rolled_back, paused, failed,
	// needs_operator or under_way. For a service without a rollout it is unchanged, changed (no
	// task had to be replaced), created or removed; for a job that ran, succeeded or failed, or
	// rolled_back with the release.
	Outcome, Reason string
	Ops             []PlayedOp
	Unavailable     int // highest number of slots without a serving task
	Surge           int // highest number of tasks beside the slots
	Tasks           []PlayedTask
	Alerts          []*api.Alert // that are raised at the end
	Scaled          *Scaled      // from the start of the release; nil: the Play hasn't run autoscale for it

	// The range of the replicas that both releases and autoscale have asked for. Unavailable counts what is missing
	// below it, and Surge what runs above it.
	minReplicas, maxReplicas int
	isInBothReleases         bool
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

func newPlayed(p *Play, w *World) *Played {
	out := &Played{play: p, world: w, started: w.Now, last: w.Now, Services: map[string]*ServicePlayed{}}
	for _, s := range []*api.StackSpec{p.Before.Spec, p.After.Spec} {
		for _, svc := range s.Services {
			n := int(svc.Replicas)
			// With autoscale, the count is in the service's row and not in its spec.
			if row := w.State.View().Service(spec.ServiceID(s.Name, svc.Name)); row != nil && svc.Autoscale != nil {
				n = int(state.Replicas(row))
			}
			if known := out.Services[svc.Name]; known != nil {
				known.allowReplicas(n)
			} else {
				out.Services[svc.Name] = &ServicePlayed{minReplicas: n, maxReplicas: n}
			}
		}
	}
	for name, s := range out.Services {
		s.isInBothReleases = VersionOf(p.Before.Spec, name) != "" && VersionOf(p.After.Spec, name) != ""
	}
	return out
}

// Started returns when the release started.
func (p *Played) Started() time.Time { return p.started }

// note records one entry that was committed.
func (p *Played) note(v state.View, w *World, deltas []state.Delta) {
	p.last = w.Now
	touched := map[string]bool{}
	for _, d := range deltas {
		p.notify(v, d)
		if text := w.Describe(d); text != "" {
			p.Events = append(p.Events, strings.Split(text, "\n")...)
		}
		for _, row := range []any{d.Before, d.After} {
			switch row := row.(type) {
			case *api.Task:
				touched[row.ServiceId] = true
			case *api.Slot:
				touched[row.ServiceId] = true
			}
		}
	}
	for id := range touched {
		_, name := spec.SplitServiceID(id)
		if !p.play.isPlayed(id) {
			continue
		}
		s, svc := p.Services[name], v.Service(id)
		if s != nil && svc != nil && svc.Spec.Mode != api.ModeJob {
			s.updatePeaks(v, svc)
		}
	}
}

// allowReplicas widens the range of replicas to include n.
func (s *ServicePlayed) allowReplicas(n int) {
	s.minReplicas = min(s.minReplicas, n)
	s.maxReplicas = max(s.maxReplicas, n)
}

// updatePeaks raises Unavailable and Surge to their current values.
func (s *ServicePlayed) updatePeaks(v state.View, svc *api.Service) {
	declared := map[string]bool{} // ids of slots
	for _, slot := range v.SlotsOf(svc.Id) {
		if state.Declared(slot) {
			declared[slot.Id] = true
		}
	}
	if svc.Spec.Autoscale != nil { // scaling is neither an outage nor a surge
		s.allowReplicas(int(state.Replicas(svc)))
	}
	needed, allowed := s.minReplicas, s.maxReplicas
	// A global service declares no count: it has a slot on each node that fits.
	if svc.Spec.Mode == api.ModeGlobal {
		needed, allowed = len(declared), len(declared)
	}

	var runningTasks, servingSlots int
	for _, t := range v.TasksOf(svc.Id) {
		if v.Node(t.NodeId).GetStatus() != api.NodeUp {
			continue
		}
		if hasProcess(t.Status.GetState()) {
			runningTasks++
		}
		if slot := servedSlot(v, t); declared[slot] && state.Serving(t) {
			delete(declared, slot) // a slot counts once, even if two of its tasks serve
			servingSlots++
		}
	}
	if s.isInBothReleases { // a service that is new or removed is never unavailable
		s.Unavailable = max(s.Unavailable, needed-servingSlots)
	}
	s.Surge = max(s.Surge, runningTasks-allowed)
}

// servedSlot returns the id of the slot that a task serves for. That is its own, except for an adopted twin such as
// web.2+, which serves for web.2 until that has been updated.
func servedSlot(v state.View, t *api.Task) string {
	if regular, isTwin := state.TwinOf(t.SlotId); isTwin && state.SlotRoleOf(v.Slot(t.SlotId)) == state.SlotStandingIn {
		return regular
	}
	return t.SlotId
}

// end fills in the results once the Play has ended.
func (p *Played) end(number uint64) *Played {
	v := p.world.State.View()
	rel := v.Release(p.play.After.Spec.Name, number)
	p.Outcome, p.Reason = rel.GetOutcome(), phrase.Reason(rel)
	p.Took = p.last.Sub(p.started)
	if rel.GetEndedAt() != nil {
		p.Took = rel.EndedAt.AsTime().Sub(p.started)
	}
	for _, name := range sortedKeys(p.Services) {
		s := p.Services[name]
		p.endService(v, rel, number, name)
		// A release has no outcome of its own while one of its rollouts waits for an operator.
		isHalted := s.Outcome == "paused" || s.Outcome == "needs_operator"
		if p.Outcome == "" && isHalted {
			p.Outcome, p.Reason = s.Outcome, name+": "+s.Reason
		}
	}
	if p.Outcome == "" {
		p.Outcome, p.Reason = "under_way", p.world.whyUnfinished(rel)
	}
	p.Volumes = nodesByVolume(v, p.play.After.Spec.Name)
	return p
}

// endService fills in the results of one service. number is that of rel, which is nil if it is no longer stored.
func (p *Played) endService(v state.View, rel *api.Release, number uint64, name string) {
	s := p.Services[name]
	svc := v.Service(spec.ServiceID(rel.GetStack(), name)) // nil if it was removed
	ro := v.Rollout(svc.GetRolloutId())
	if ro.GetRelease() != number {
		ro = nil // it belongs to another release
	}
	s.setOutcome(v, rel, ro, name, p.world.Now)
	for _, op := range ro.GetJournal() {
		// The first op is "begin", which records where the slots were.
		s.Ops = append(s.Ops, p.playedOp(v, ro.Journal[0].Places, op))
	}
	if svc != nil {
		s.Tasks = p.liveTasks(v, svc)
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

func (p *Played) liveTasks(v state.View, svc *api.Service) []PlayedTask {
	var all []PlayedTask
	for _, t := range v.TasksOf(svc.Id) {
		if st := t.Status.GetState(); !state.Ended(st) {
			all = append(all, PlayedTask{
				Slot: rollout.Short(t.SlotId), Node: v.Node(t.NodeId).GetName(), State: api.StateName(st),
				Version: p.play.version(t),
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
	return out.String()
}
