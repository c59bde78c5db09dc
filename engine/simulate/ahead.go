package simulate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control"
	"orch/engine/control/rollout"
	"orch/engine/control/status"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// From returns a world that is a copy of a cluster. Its disks are as the rows of volumes say.
func From(v state.View, now time.Time) *World {
	w := fork(v, now)
	for _, t := range v.Tasks() {
		if a := w.agents[t.NodeId]; a != nil && state.Live(t) {
			a.local[t.Id] = proto.CloneOf(t.Status)
		}
	}
	w.rouseAll()
	return w
}

// flawless is like From for a world in which nothing fails. So its agents needn't look at tasks that serve.
func flawless(v state.View, s rollout.Strategy, now time.Time) *World {
	w := fork(v, now)
	w.Strategy, w.Prober, w.JobsEnd, w.Quick, w.flawless = s, Good{}, true, true, true
	for node := range v.ChangingByNode() {
		w.roused[node] = true
	}
	return w
}

func fork(v state.View, now time.Time) *World {
	w := empty(now)
	w.State, w.index, w.origin, w.hasVolumes = v.Fork(), v.Index(), &v, len(v.Volumes()) > 0
	for _, n := range v.Nodes() {
		w.agents[n.Id] = &agent{
			node: n.Id, host: n.Name, down: n.Status == api.NodeDown, local: map[string]*api.TaskStatus{},
		}
		if len(n.VolumesUnreported) > 0 {
			w.agents[n.Id].reconnect(w)
		}
	}
	for _, row := range v.BusyVolumes() {
		w.order(row)
	}
	return w
}

// Good is a Prober whose probes always succeed.
type Good struct{}

// Probe implements rollout.Prober. A watch gets plenty of requests, so that a plan has all steps and the shortest time.
func (Good) Probe(_ string, ask rollout.ProbeOf) *api.Sample {
	if ask.Probe.GetType() == api.ProbeCount {
		return &api.Sample{Ok: true, Requests: 1e6, OldRequests: 1e6}
	}
	return &api.Sample{Ok: true, Reason: "supposed to be good"}
}

// farthest and mostTurns bound how far Ahead goes, in simulated time and in iterations.
const (
	farthest  = 7 * 24 * time.Hour
	mostTurns = 20_000
)

// Ahead returns what a release would do to a cluster if all went well: tasks are ready at once,
// jobs succeed, probes are good, and an operator sends each signal that a strategy waits for. It
// takes time in proportion to a service's tasks and to the ops of its rollout, and returns ctx's
// error once that has ended.
func Ahead(
	ctx context.Context, v state.View, p *api.PutRelease, s rollout.Strategy, now time.Time,
) (rollouts []*api.PlannedRollout, tasks []*api.PlannedTask, after state.View, err error) {
	w := flawless(v, s, now)
	stack := p.Release.Stack
	made, down := map[string]*api.PlannedTask{}, map[string]bool{}
	advice := map[string]string{} // by service id, because it is expensive
	w.planOnly(stack, func(v state.View, deltas []state.Delta) error {
		for _, d := range deltas {
			note(v, made, d)
			noteAdvice(v, made, advice, d, w.Now)
			noteDown(v, down, d)
		}
		return ctx.Err()
	})
	if err := w.PushImages(p.Release.Spec); err != nil {
		return nil, nil, v, err
	}
	r, err := w.Propose(&api.Command{Kind: &api.Command_PutRelease{PutRelease: p}})
	if err != nil {
		return nil, nil, v, err
	}
	hasEnded := func(v state.View) bool { return v.Release(stack, r.Release).GetOutcome() != "" }
	if err := w.runUntil(ctx, stack, hasEnded); err != nil {
		return nil, nil, v, err
	}
	after = w.State.View()
	for _, svc := range after.ServicesOf(stack) {
		if ro := after.Rollout(svc.RolloutId); ro != nil && ro.Release == r.Release {
			p := planned(after, ro, w.Now)
			p.Down = down[svc.Id] && after.Declared(svc.Id) > 0
			rollouts = append(rollouts, p)
		}
	}
	tasks = slices.AppendSeq(tasks, maps.Values(made))
	slices.SortFunc(tasks, func(a, b *api.PlannedTask) int { return state.CompareSlots(a.Slot, b.Slot) })
	return rollouts, tasks, after, nil
}

// Started is like Ahead for the start of a stopped stack. It returns the cluster once the stack has converged.
func Started(ctx context.Context, v state.View, stack string, s rollout.Strategy, now time.Time) (state.View, error) {
	w := flawless(v, s, now)
	w.planOnly(stack, func(state.View, []state.Delta) error { return ctx.Err() })
	if err := w.SetStack(stack, api.StackStart); err != nil {
		return v, err
	}
	err := w.runUntil(ctx, stack, func(v state.View) bool { return status.Stack(v, stack, w.Now).GetConverged() })
	return w.State.View(), err
}

// planOnly has the leader plan only for those services of a stack that have changed, and sets Committed.
func (w *World) planOnly(stack string, committed func(state.View, []state.Delta) error) {
	dirty := control.NewDirty(w.State.View().ServicesOf(stack))
	w.Choose = func(_ state.View, now time.Time) []string {
		return slices.DeleteFunc(dirty.Take(now), func(id string) bool { return !strings.HasPrefix(id, stack+"/") })
	}
	w.Planned, w.NextWake = dirty.Note, dirty.Next
	w.Committed = func(v state.View, deltas []state.Delta) error {
		dirty.Changed(v, []state.Change{{Deltas: deltas}})
		return committed(v, deltas)
	}
}

// runUntil lets time pass and sends the signals that a stack's rollouts wait for, until isDone, until nothing is due
// any more, or until it reaches farthest or mostTurns.
func (w *World) runUntil(ctx context.Context, stack string, isDone func(state.View) bool) error {
	started := w.Now
	for range mostTurns {
		if err := ctx.Err(); err != nil {
			return err
		}
		// Ops earn no further passes here: an engine replays the strategy for each, which takes quadratic time.
		if err := w.settle(0); errors.Is(err, errRestless) {
			break // the journals show which strategy never ends
		} else if err != nil {
			return err
		}
		if w.promote(stack) {
			continue
		}
		next := w.nextWake()
		if isDone(w.State.View()) || next.IsZero() || next.Sub(started) > farthest {
			break
		}
		w.Now = next
	}
	return nil
}

// PushImages gives a stack a row for each stored image that it names and lacks, as if that had been built and pushed.
func (w *World) PushImages(s *api.StackSpec) error {
	for _, svc := range s.GetServices() {
		for _, image := range spec.StoredImages(svc.Task) {
			if w.State.View().Image(s.Name, image.Id) != nil {
				continue
			}
			row := &api.Image{Stack: s.Name, Id: image.Id, Platform: image.Platform}
			if err := w.commit(&api.Command{Kind: &api.Command_PutImage{PutImage: row}}); err != nil {
				return err
			}
		}
	}
	return nil
}

// note records where the newest task of a slot is placed.
func note(v state.View, made map[string]*api.PlannedTask, d state.Delta) {
	after, ok := d.After.(*api.Task)
	if !ok {
		return
	}
	before, _ := d.Before.(*api.Task)
	t := made[after.SlotId]
	r := v.Rollout(v.Service(after.ServiceId).GetRolloutId())
	if r.GetPhase() == api.PhaseRollback && after.Version != r.ToVersion && t.GetReason() != "" {
		return // the node of the old version would hide why the new one has none
	}
	if before == nil {
		t = &api.PlannedTask{Slot: after.SlotId}
		for _, old := range v.TasksIn(after.SlotId) {
			if old.Id != after.Id && state.Live(old) {
				t.Replaces = old.Id
			}
		}
		made[after.SlotId] = t
	}
	if t == nil || after.Attempt < v.Slot(after.SlotId).GetAttempts() { // it is the task before
		return
	}
	t.AwaitsData = after.NodeId == "" && phrase.IsAboutData(after.Wait.GetReasonPhrase())
	after = phrase.Worded(after)
	t.HoldWhy = cmp.Or(after.HoldWhy, t.HoldWhy)
	if n := v.Node(after.NodeId); n != nil {
		t.Node, t.Reason, t.Advice = n.Name, "", ""
	} else if after.Wait != nil {
		t.Reason = after.Wait.Reason
	}
}

// noteAdvice records what would give a node to a new task that no node fits.
func noteAdvice(v state.View, made map[string]*api.PlannedTask, known map[string]string, d state.Delta, now time.Time) {
	t, _ := d.After.(*api.Task)
	if made[t.GetSlotId()] == nil || t.NodeId != "" || !phrase.IsAboutNodes(t.Wait.GetReasonPhrase()) {
		return
	}
	if _, ok := known[t.ServiceId]; !ok {
		known[t.ServiceId] = control.Advice(v, v.Service(t.ServiceId), now)
	}
	made[t.SlotId].Advice = known[t.ServiceId]
}

// noteDown records the service of a task that was the last one to serve, and no longer does.
func noteDown(v state.View, down map[string]bool, d state.Delta) {
	before, _ := d.Before.(*api.Task)
	after, _ := d.After.(*api.Task)
	if !state.Serving(before) || state.Serving(after) || down[before.ServiceId] {
		return
	}
	for t := range v.EachTaskOf(before.ServiceId) {
		if state.Serving(t) {
			return
		}
	}
	down[before.ServiceId] = true
}

// promote sends the signals that the stack's rollouts wait for, and reports whether it sent any.
func (w *World) promote(stack string) (sent bool) {
	v := w.State.View()
	for _, svc := range v.ServicesOf(stack) {
		if op := waitsForSignal(v.Rollout(svc.RolloutId)); op != nil {
			sent = w.Signal(svc.Id, op.Text) == nil || sent
		}
	}
	return sent
}

// planned returns a rollout as a plan shows it: without times.
func planned(v state.View, r *api.Rollout, now time.Time) *api.PlannedRollout {
	r = phrase.Worded(r)
	p := &api.PlannedRollout{
		Service: r.ServiceId, Strategy: r.Policy.GetStrategy(), Outcome: r.Outcome, Reason: r.Reason,
	}
	end := cmp.Or(r.EndedAt, timestamppb.New(now))
	for _, op := range r.Journal {
		op = proto.CloneOf(op)
		op.BegunAt, op.EndedAt, op.Deadline, op.Nodes, op.Places = nil, nil, nil, nil, nil
		for _, s := range op.Samples {
			s.At = nil
		}
		p.Ops = append(p.Ops, op)
	}
	if len(r.Journal) > 0 {
		p.Takes = durationpb.New(end.AsTime().Sub(r.Journal[0].BegunAt.AsTime()))
	}
	switch {
	case r.Outcome != "":
	case len(r.Journal) == 0:
		p.Reason, _, _ = rollout.Waits(v, r, now)
	default:
		p.Reason = fmt.Sprintf("not finished after %s and %d steps",
			span.Format(end.AsTime().Sub(r.CreatedAt.AsTime())), len(r.Journal))
	}
	return p
}
