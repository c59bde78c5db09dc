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

	least, most int // replicas, of both releases and of autoscale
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
			if row := w.State.View().Service(spec.ServiceID(s.Name, svc.Name)); row != nil && svc.Autoscale != nil {
				n = int(state.Replicas(row))
			}
			if have := out.Services[svc.Name]; have != nil {
				have.least, have.most = min(have.least, n), max(have.most, n)
			} else {
				out.Services[svc.Name] = &ServicePlayed{least: n, most: n}
			}
		}
	}
	for name, s := range out.Services { // a service that is new or removed is never unavailable
		if VersionOf(p.Before.Spec, name) == "" || VersionOf(p.After.Spec, name) == "" {
			s.least = 0
		}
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
		if !p.play.own(id) {
			continue
		}
		if s, svc := p.Services[name], v.Service(id); s != nil && svc != nil && svc.Spec.Mode != api.ModeJob {
			s.count(v, svc)
		}
	}
}

// count updates the highest numbers of slots without a serving task, and of tasks beside the slots.
func (s *ServicePlayed) count(v state.View, svc *api.Service) {
	regular := map[string]bool{} // whether one of the slot's tasks serves
	for _, slot := range v.SlotsOf(svc.Id) {
		if state.Declared(slot) {
			regular[slot.Id] = false
		}
	}
	if n := int(state.Replicas(svc)); svc.Spec.Autoscale != nil { // scaling is neither an outage nor a surge
		s.least, s.most = min(s.least, n), max(s.most, n)
	}
	least, most, serve, live := s.least, s.most, 0, 0
	if svc.Spec.Mode == api.ModeGlobal {
		least, most = len(regular), len(regular)
	}
	for _, t := range v.TasksOf(svc.Id) {
		if v.Node(t.NodeId).GetStatus() != api.NodeUp {
			continue
		}
		if st := t.Status.GetState(); st >= api.TaskState_TASK_STATE_STARTING && !state.Ended(st) {
			live++
		}
		if served, ok := regular[t.SlotId]; ok && !served && state.Serving(t) {
			regular[t.SlotId] = true
			serve++
		}
	}
	s.Unavailable, s.Surge = max(s.Unavailable, least-serve), max(s.Surge, live-most)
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
	for name, s := range p.Services {
		svc := v.Service(spec.ServiceID(rel.GetStack(), name))
		ro := v.Rollout(svc.GetRolloutId())
		if ro.GetRelease() != number {
			ro = nil
		}
		s.judge(v, rel, ro, name, p.world.Now)
		for _, op := range ro.GetJournal() {
			s.Ops = append(s.Ops, p.op(v, ro.Journal[0].Places, op))
		}
		if svc != nil {
			s.Tasks, s.Alerts = p.tasks(v, svc), svc.Alerts
		}
		if p.Outcome == "" && (s.Outcome == "paused" || s.Outcome == "needs_operator") {
			p.Outcome, p.Reason = s.Outcome, name+": "+s.Reason
		}
	}
	p.Volumes = map[string][]string{}
	for _, row := range v.VolumesOf(p.play.After.Spec.Name) {
		if !row.InTrash() {
			p.Volumes[row.Name()] = append(p.Volumes[row.Name()], row.NodeName)
			slices.Sort(p.Volumes[row.Name()])
		}
	}
	if p.Outcome == "" {
		p.Outcome, p.Reason = "under_way", p.world.why(rel)
	}
	return p
}

// judge sets the outcome of a service; ro is its rollout in the release, or nil.
func (s *ServicePlayed) judge(v state.View, rel *api.Release, ro *api.Rollout, name string, now time.Time) {
	step := state.Step(rel, name)
	s.Reason = phrase.Reason(step)
	switch {
	case step == nil:
		s.Outcome = "unchanged"
	case step.Action == api.ActionRollout && ro != nil && len(ro.Journal) == 0:
		s.Outcome, s.Reason = "unchanged", cmp.Or(phrase.Reason(ro), "its turn didn't come"+rollout.Before(rel, name))
	case step.Action == api.ActionRollout && ro != nil:
		s.Outcome, s.Reason = ro.Outcome, phrase.Reason(ro)
		if s.Outcome == "" {
			s.Outcome = "under_way"
			s.Reason, _, _ = rollout.Waits(v, ro, now)
		}
	case step.State == api.StepDone:
		s.Outcome = map[string]string{
			"create": "created", "remove": "removed", "change": "changed", "scale": "changed",
			"rollout": "unchanged", "run": "succeeded", "reload": "changed",
		}[step.Action]
	case step.State == api.StepRestored:
		s.Outcome, s.Reason = "rolled_back", cmp.Or(s.Reason, phrase.Reason(rel))
	case step.State == api.StepFailed:
		s.Outcome = "failed"
	default:
		s.Outcome = "under_way"
	}
}

func (p *Played) op(v state.View, places map[string]string, op *api.Op) PlayedOp {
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

func (p *Played) tasks(v state.View, svc *api.Service) []PlayedTask {
	var all []PlayedTask
	for _, t := range v.TasksOf(svc.Id) {
		if st := t.Status.GetState(); !state.Ended(st) {
			all = append(all, PlayedTask{
				Slot: rollout.Short(t.SlotId), Node: v.Node(t.NodeId).GetName(), State: api.StateName(st),
				Version: p.play.version(t),
				Serving: state.Serving(t) && v.Node(t.NodeId).GetStatus() == api.NodeUp,
			})
		}
	}
	slices.SortFunc(all, func(a, b PlayedTask) int {
		return cmp.Or(state.CompareSlots(a.Slot, b.Slot), cmp.Compare(a.Version, b.Version))
	})
	return all
}

// Ending returns the results without times and places, as text: killing a leader must not change
// it.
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
