package simulate

import (
	"context"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/control/status"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// Play is a release to simulate, on a cluster that has converged to an older one before.
//
// `orch test` builds one for each scenario. Steady deploys Before in a new cluster. Run then deploys After on a copy of
// that cluster, and can be repeated, for example with the leader killed at another op.
type Play struct {
	Before, After Source
	// Others are other stacks that run there, in the order in which they were deployed. StandIns takes
	// the place of those that are referred to and not among them.
	Others   []Source
	Nodes    []*api.Node
	Strategy rollout.Strategy
	// Start is when the release starts; zero, or too early: a minute after the older one succeeded.
	Start time.Time
	// Fate returns the fate of a task of the played stack. A fresh one was created since the release began. nil: all
	// tasks work.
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
	older  map[string]string // caches the version hashes in Before, by service
}

// Version is one of a Play's two versions of a service.
type Version string

// A service that doesn't change has only OldVersion.
const (
	OldVersion Version = "old"
	NewVersion Version = "new"
)

const (
	signalAfter   = time.Minute     // how long operators take to send a signal
	failover      = 3 * time.Second // how long there is no leader
	steadyTimeout = 12 * time.Hour  // how long the older release may take
)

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
	// The clock advances to Start, less the time that Run gives autoscale before the release (LeadIn). At least a
	// minute passes, because Fate tells old tasks from fresh ones by the time of their creation.
	untilLeadIn := p.Start.Add(-p.leadIn()).Sub(w.Now)
	return w, w.Advance(max(time.Minute, untilLeadIn))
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
		isStuck := next.IsZero() || next.Sub(started) > steadyTimeout || turn > maxTurns
		switch {
		case rel.GetOutcome() == api.OutcomeSucceeded:
			return nil
		case rel.GetOutcome() != "" || isStuck:
			return fmt.Errorf("%s doesn't come up: %s", what, w.whyUnfinished(rel))
		case ctx.Err() != nil:
			return fmt.Errorf("%s takes too long: %w", what, context.Cause(ctx))
		}
		w.Now = next
	}
}

// equip gives a world the Play's strategies, probes and fates. started is when the release starts, or zero while the
// older one comes up. It also fills p.older, which the fates need.
func (p *Play) equip(w *World, started time.Time) {
	p.older = map[string]string{}
	for _, svc := range p.Before.Spec.Services {
		p.older[svc.Name] = spec.Version(svc.Task)
	}
	w.Strategy = p.Strategy
	w.JobsEnd = true
	w.Data = p.Data
	w.Prober = &playProber{play: p, world: w, answers: map[string]*api.Sample{}, used: map[string]int{}}
	if p.Fate == nil {
		return
	}
	w.Fate = func(t *api.Task) Fate {
		if !p.isPlayed(t.ServiceId) {
			return Fate{}
		}
		isFresh := !started.IsZero() && !t.CreatedAt.AsTime().Before(started)
		return p.Fate(t, p.version(t), isFresh)
	}
}

// isPlayed reports whether a service is of the stack that is played.
func (p *Play) isPlayed(service string) bool {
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

// whyUnfinished returns what keeps a release from ending.
func (w *World) whyUnfinished(rel *api.Release) string {
	var all []string
	v := w.State.View()
	for _, s := range rel.GetSteps() {
		svc := v.Service(spec.ServiceID(rel.Stack, s.Service))
		if s.State == api.StepDone || svc == nil {
			continue
		}
		current := status.Service(v, svc, w.Now)
		all = append(all, fmt.Sprintf("%s is %s: %s", s.Service, current.State, current.Reason))
	}
	if len(all) == 0 {
		return strings.TrimSpace(rel.GetOutcome() + " " + phrase.Reason(rel))
	}
	return strings.Join(all, "; ")
}

// Older returns a release as it may have been before this one: each service and job runs another
// image, or, without an image, another generation of its tasks.
func Older(s *api.StackSpec) *api.StackSpec {
	s = proto.CloneOf(s)
	for _, svc := range s.Services {
		version := spec.Version(svc.Task)
		if svc.Task.Build != nil {
			svc.Task.Image = spec.BuildName(svc.Task.Build) + "@older"
		} else if svc.Task.Image != "" {
			svc.Task.Image = untagged(svc.Task.Image) + ":older"
		}
		// The version is still the same, as for a process without an image. Another generation forces a rollout.
		if spec.Version(svc.Task) == version {
			svc.Task.Generation++
		}
	}
	return s
}

// untagged removes the tag and the digest from the name of an image, but keeps the port of its registry.
func untagged(image string) string {
	image, _, _ = strings.Cut(image, "@")
	if i := strings.LastIndexByte(image, ':'); i > strings.LastIndexByte(image, '/') {
		image = image[:i]
	}
	return image
}
