package simulate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/control/status"
	"orch/engine/monitor/alert"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// Play is a release to simulate, on a cluster that has converged to an older one before.
type Play struct {
	Before, After Source
	// Others are other stacks that run there, in the order in which they were deployed. StandIns takes
	// the place of those that are referred to and not among them.
	Others   []Source
	Nodes    []*api.Node
	Strategy rollout.Strategy
	// Start is when the release starts; zero, or too early: a minute after the older one succeeded.
	Start time.Time
	// Fate returns the fate of a task of a service and slot ("web.1"); fresh ones were created
	// since the release began. nil: all tasks work.
	Fate func(t *api.Task, is Version, fresh bool) Fate
	// Probes are the results of a service's probes in turn, the last one repeated; probes of other
	// services succeed.
	Probes map[string][]bool
	// Load is how many requests per second arrive at the published ports of services. Probes of
	// their traffic are then answered by Measure, or by MeasureValue for a policy of autoscale.
	Load                  map[string]Curve
	Measure, MeasureValue Measure
	// Signals are those that an operator sends a minute after a rollout began to wait for them; All
	// sends any.
	Signals []string
	All     bool
	// Down is when nodes go down, by name: how long after the release began, or, if negative, once
	// its first new task is ready.
	Down map[string]time.Duration
	// Kill reports whether the leader is killed once a service's op, from 0, has started.
	Kill func(service string, op int) bool
	// Watch is how long the simulation continues after the release, for alerts. Their probes have the results in
	// Probes under "SERVICE:ALERT". Without Watch, autoscale leaves the counts as they are; with it, see LeadIn.
	Watch time.Duration
	// Capacity is how many requests per second a ready task of a service with autoscale handles; 0: any number.
	Capacity map[string]float64
	// Values are those of the probes of a service's policy. Under "SERVICE:TEXT" they only apply to the probes with
	// that text in their URL, query or command. While a value is NaN, the probe fails.
	Values map[string]Curve
	// Moves are requested after the release, each when the one before has ended. Then the nodes in Drain are drained in
	// turn, with their volumes. MaxStop applies to all.
	Moves   []Move
	Drain   []string
	MaxStop time.Duration
	Data    map[string]Data // as in World
	// KillMove reports whether the leader is killed once a move, from 0, has entered a step.
	KillMove func(move int, step string) bool

	meters map[string]*meter // by service, in a Run
	older  map[string]string // the versions in Before, by service; each look at a task's fate needs one
}

// Version is one of a Play's two versions of a service.
type Version string

// A service that doesn't change has only OldVersion.
const (
	OldVersion Version = "old"
	NewVersion Version = "new"
)

const (
	signalAfter = time.Minute     // how long operators take to send a signal
	failover    = 3 * time.Second // how long there is no leader
	steadyIn    = 12 * time.Hour  // how long the older release may take
)

var errKilled = errors.New("the leader was killed")

// Steady returns a cluster that has converged to the older release. The error is the reason if it
// doesn't converge.
func (p *Play) Steady(ctx context.Context) (*World, error) {
	w := New()
	p.equip(w, time.Time{})
	for _, n := range p.Nodes {
		if err := w.NodeUp(n); err != nil {
			return nil, err
		}
	}
	specs := []*api.StackSpec{p.Before.Spec, p.After.Spec}
	for _, o := range p.Others {
		specs = append(specs, o.Spec)
	}
	for _, s := range StandIns(specs...) {
		if err := w.comeUp(ctx, Source{Spec: s}, fmt.Sprintf("the stand-in for stack %q", s.Name)); err != nil {
			return nil, err
		}
	}
	for _, o := range p.Others {
		if err := w.comeUp(ctx, o, fmt.Sprintf("stack %q", o.Spec.Name)); err != nil {
			return nil, err
		}
	}
	if err := w.comeUp(ctx, p.Before, "the older release"); err != nil {
		return nil, err
	}
	// Its tasks are older than any of the next release.
	return w, w.Advance(max(time.Minute, p.Start.Add(-p.leadIn()).Sub(w.Now)))
}

// comeUp deploys a stack, called what in errors, and waits until it has converged.
func (w *World) comeUp(ctx context.Context, s Source, what string) error {
	r, err := w.ApplySource(s, "run")
	if err != nil {
		return fmt.Errorf("%s is refused: %w", what, err)
	}
	started := w.Now
	for turn := 0; ; turn++ {
		if err := w.Settle(); err != nil {
			return err
		}
		next := w.nextWake()
		rel := w.State.View().Release(s.Spec.Name, r.Release)
		switch {
		case rel.GetOutcome() == api.OutcomeSucceeded:
			return nil
		case rel.GetOutcome() != "" || next.IsZero() || next.Sub(started) > steadyIn || turn > mostTurns:
			return fmt.Errorf("%s doesn't come up: %s", what, w.why(rel))
		case ctx.Err() != nil:
			return fmt.Errorf("%s takes too long: %w", what, context.Cause(ctx))
		}
		w.Now = next
	}
}

// equip gives a world the Play's strategies, probes and fates.
func (p *Play) equip(w *World, started time.Time) {
	p.older = map[string]string{}
	for _, svc := range p.Before.Spec.Services {
		p.older[svc.Name] = spec.Version(svc.Task)
	}
	w.Strategy, w.JobsEnd, w.Data = p.Strategy, true, p.Data
	w.Prober = &answers{play: p, world: w, given: map[string]*api.Sample{}, turns: map[string]int{}}
	if p.Fate == nil {
		return
	}
	w.Fate = func(t *api.Task) Fate {
		if !p.own(t.ServiceId) {
			return Fate{}
		}
		return p.Fate(t, p.version(t), !started.IsZero() && !t.CreatedAt.AsTime().Before(started))
	}
}

// own reports whether a service is of the stack that is played.
func (p *Play) own(service string) bool {
	stack, _ := spec.SplitServiceID(service)
	return stack == p.After.Spec.Name
}

func (p *Play) version(t *api.Task) Version {
	if _, name := spec.SplitServiceID(t.ServiceId); t.Version == p.older[name] {
		return OldVersion
	}
	return NewVersion
}

// VersionOf returns the version of a service in a stack, or "" if the stack doesn't have it.
func VersionOf(s *api.StackSpec, service string) string {
	if svc := spec.Find(s.GetServices(), service); svc != nil {
		return spec.Version(svc.Task)
	}
	return ""
}

// why returns what keeps a release from ending.
func (w *World) why(rel *api.Release) string {
	var all []string
	v := w.State.View()
	for _, s := range rel.GetSteps() {
		svc := v.Service(spec.ServiceID(rel.Stack, s.Service))
		if s.State == api.StepDone || svc == nil {
			continue
		}
		is := status.Service(v, svc, w.Now)
		all = append(all, fmt.Sprintf("%s is %s: %s", s.Service, is.State, is.Reason))
	}
	if len(all) == 0 {
		return strings.TrimSpace(rel.GetOutcome() + " " + phrase.Reason(rel))
	}
	return strings.Join(all, "; ")
}

// Run plays the release on a copy of a steady world, until it has ended or waits for an operator.
func (p *Play) Run(ctx context.Context, steady *World) (*Played, error) {
	w := From(steady.State.View(), steady.Now)
	p = new(*p)
	r := &run{Play: p, World: w, started: w.Now.Add(p.leadIn()), down: map[string]bool{}, killed: map[string]bool{}}
	p.meters = map[string]*meter{}
	for service, rate := range p.Load {
		p.meters[service] = &meter{rate: rate, started: r.started}
	}
	p.equip(w, r.started)
	p.noteTraffic(w.State.View(), w)
	for _, m := range p.meters { // it was the same before
		for i := range m.sections {
			m.sections[i].from = time.Time{}
		}
	}
	w.Committed = func(v state.View, _ []state.Delta) error {
		p.noteTraffic(v, w)
		return nil
	}
	if err := r.scaleOlder(ctx); err != nil {
		return nil, err
	}
	r.out = newPlayed(p, w)
	w.Committed = r.committed
	res, err := w.ApplySource(p.After, "run")
	if err := r.survive(err); err != nil {
		return nil, fmt.Errorf("the release is refused: %w", err)
	}
	r.number = res.Release
	w.Data = map[string]Data{}
	for id, d := range p.Data {
		w.Data[w.State.View().StoredVolume(id)] = d
	}
	w.Committed = func(v state.View, deltas []state.Delta) error {
		return cmp.Or(r.committed(v, deltas), tooLong(ctx)) // one instant may have thousands of entries
	}
	var end time.Time // of the simulation, once the release is over
	for turn := 0; turn < mostTurns || !end.IsZero() && len(r.loaded) > 0; turn++ {
		if err := r.survive(w.Settle()); err != nil {
			return nil, err
		}
		did, next, err := r.outside()
		if err != nil {
			return nil, err
		}
		if did || r.again {
			r.again = false
			continue
		}
		if end.IsZero() && (r.over() || next.IsZero() || next.Sub(r.started) > farthest) {
			did, err := r.operate()
			if err := r.survive(err); err != nil {
				return nil, err
			}
			if did {
				continue
			}
			if !r.operating(next) {
				end = r.Now.Add(p.Watch)
			}
		}
		if next, err = r.alerts(next); err != nil {
			return nil, err
		}
		if !end.IsZero() && (next.IsZero() || next.After(end)) {
			if next = end; len(r.loaded) == 0 || !r.Now.Before(end) {
				break
			}
		}
		if err := cmp.Or(tooLong(ctx), r.survive(r.advance(ctx, next))); err != nil {
			return nil, err
		}
	}
	for _, l := range r.loaded {
		r.out.Services[l.name].Scaled = &l.out
	}
	return r.out.end(r.number), nil
}

// tooLong returns an error once ctx has ended.
func tooLong(ctx context.Context) error {
	if ctx.Err() == nil {
		return nil
	}
	return fmt.Errorf("the simulation takes too long: %w", context.Cause(ctx))
}

// run is a Play in progress.
type run struct {
	*Play
	*World
	mover
	started  time.Time
	number   uint64 // of the release
	newReady bool
	again    bool // a new leader hasn't planned yet
	down     map[string]bool
	killed   map[string]bool
	watches  map[string]*alert.Watch // by "SERVICE:ALERT"
	loaded   []*loaded
	tick     time.Time // when their load is measured next
	out      *Played
}

// survive lets another leader take over if err is that the leader was killed: changes that the old
// one had not proposed yet are lost.
func (r *run) survive(err error) error {
	if !errors.Is(err, errKilled) {
		return err
	}
	if err := r.KillLeader(); err != nil {
		return err
	}
	r.failOver()
	r.again = true
	return nil
}

func (r *run) committed(v state.View, deltas []state.Delta) error {
	var dead error
	for _, d := range deltas {
		switch after := d.After.(type) {
		case *api.Task:
			fresh := r.own(after.ServiceId) && !after.CreatedAt.AsTime().Before(r.started)
			r.newReady = r.newReady || fresh && after.Status.GetReady()
		case *api.Volume:
			if move, step := r.out.noteMove(v, after); step != "" && r.KillMove != nil && r.KillMove(move, step) {
				dead = errKilled
			}
		case *api.Rollout:
			before, _ := d.Before.(*api.Rollout)
			_, name := spec.SplitServiceID(after.ServiceId)
			for op := len(before.GetJournal()); op < len(after.Journal); op++ {
				if key := fmt.Sprint(after.Id, " ", op); r.Kill != nil && !r.killed[key] && r.Kill(name, op) {
					r.killed[key] = true
					dead = errKilled
				}
			}
		}
	}
	for _, l := range r.loaded {
		if text := l.note(v, r.Now); text != "" {
			r.out.Events = append(r.out.Events, text)
		}
	}
	r.out.note(v, r.World, deltas)
	r.noteTraffic(v, r.World)
	return dead
}

// outside causes the events from outside the cluster that are due now; next is when any event is
// due.
func (r *run) outside() (did bool, next time.Time, err error) {
	next = r.nextWake()
	due := func(at time.Time) bool {
		if !r.Now.Before(at) {
			return true
		}
		next = span.Earlier(next, at)
		return false
	}
	for name, after := range r.Down {
		if r.down[name] || after < 0 && !r.newReady || !due(r.started.Add(after)) {
			continue
		}
		r.down[name], did = true, true
		if err := r.survive(r.NodeDown(name)); err != nil {
			return did, next, err
		}
	}
	v := r.State.View()
	for _, svc := range v.ServicesOf(r.After.Spec.Name) {
		op := waitsForSignal(v.Rollout(svc.RolloutId))
		if op == nil || !r.All && !slices.Contains(r.Signals, op.Text) || !due(op.BegunAt.AsTime().Add(signalAfter)) {
			continue
		}
		did = true
		if err := r.survive(r.Signal(svc.Id, op.Text)); err != nil {
			return did, next, err
		}
	}
	return did, next, nil
}

// waitsForSignal returns the op in which a rollout waits for an operator, or nil.
func waitsForSignal(ro *api.Rollout) *api.Op {
	n := len(ro.GetJournal())
	if n == 0 || ro.Outcome != "" {
		return nil
	}
	if op := ro.Journal[n-1]; op.Kind == api.OpWaitSignal && op.EndedAt == nil {
		return op
	}
	return nil
}

// over reports whether the release has ended, or all of its open steps wait for an operator.
func (r *run) over() bool {
	v := r.State.View()
	rel := v.Release(r.After.Spec.Name, r.number)
	if rel.GetOutcome() != "" {
		return true
	}
	halted := 0
	for _, s := range rel.GetSteps() {
		if s.State != api.StepBegun && s.State != api.StepRestoring {
			continue
		}
		svc := v.Service(spec.ServiceID(rel.Stack, s.Service))
		ro := v.Rollout(svc.GetRolloutId())
		if ro.GetRelease() != rel.Number || !state.Halted(ro) {
			return false
		}
		halted++
	}
	return halted > 0
}

// answers is the Prober of a Play. Results are kept by key, as a new leader asks again.
type answers struct {
	play  *Play
	world *World
	turns map[string]int         // by service
	given map[string]*api.Sample // by key
}

// Probe implements rollout.Prober.
func (a *answers) Probe(key string, ask rollout.ProbeOf) *api.Sample {
	if a.given[key] == nil {
		_, name := spec.SplitServiceID(ask.Service)
		a.given[key] = a.sample(name, ask)
	}
	return a.given[key]
}

// sample returns the next of the results that the Play has under a name, unless it can measure.
func (a *answers) sample(name string, ask rollout.ProbeOf) *api.Sample {
	if measured := a.play.measured(a.world, ask, a.play.Measure); measured != nil {
		return measured
	}
	ok := true
	if all := a.play.Probes[name]; len(all) > 0 {
		ok = all[min(a.turns[name], len(all)-1)]
	}
	a.turns[name]++
	if ok {
		return &api.Sample{Ok: true, Reason: "supposed to be good"}
	}
	return &api.Sample{Reason: rollout.ProbeText(ask.Probe) + " is supposed to be bad"}
}

// Older returns a release as it may have been before this one: each service and job runs another
// image, or, without an image, another generation of its tasks.
func Older(s *api.StackSpec) *api.StackSpec {
	s = proto.CloneOf(s)
	for _, svc := range s.Services {
		was := spec.Version(svc.Task)
		if svc.Task.Build != nil {
			svc.Task.Image = spec.BuildName(svc.Task.Build) + "@older"
		} else if svc.Task.Image != "" {
			svc.Task.Image = untagged(svc.Task.Image) + ":older"
		}
		if spec.Version(svc.Task) == was {
			svc.Task.Generation++
		}
	}
	return s
}

func untagged(image string) string {
	image, _, _ = strings.Cut(image, "@")
	if i := strings.LastIndexByte(image, ':'); i > strings.LastIndexByte(image, '/') {
		image = image[:i]
	}
	return image
}
