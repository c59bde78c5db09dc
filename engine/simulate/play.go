package simulate

import (
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/spec"
)

// Play is a release to simulate, on a cluster that has converged to an older one before.
//
// `orch test` builds one for each scenario. Steady deploys Before in a new cluster. Run then deploys After on a copy of
// that cluster, and can be repeated, for example with the leader killed at another op.
type Play struct {
	Before, After Source
	// Others are other stacks that run there, in the order in which they were deployed. StandIns takes
	// the place of any that are referred to and not among them.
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
	// Signals are those that an operator sends a minute after a rollout began to wait for them. With
	// SendsAllSignals, the operator sends whichever one is awaited.
	Signals         []string
	SendsAllSignals bool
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
	// Values are what the probes of a service's policy return. Under "SERVICE:TEXT" they only apply to the probes with
	// that text in their URL, query or command. While a value is NaN, the probe fails.
	Values map[string]Curve
	// Moves are requested after the release, each when the one before has ended. Then the nodes in Drain are drained in
	// turn, with their volumes. MaxStop applies to all.
	Moves   []Move
	Drain   []string
	MaxStop time.Duration
	Data    map[string]Data // as in World
	// Pushes are the new images that appear in the registry. They need PinTags, and Watch to last until their refresh.
	Pushes []Push
	// KillMove reports whether the leader is killed once a move, from 0, has entered a step.
	KillMove func(move int, step string) bool
}

// Version is one of a Play's two versions of a service.
type Version string

// A service that doesn't change has only OldVersion.
const (
	OldVersion Version = "old"
	NewVersion Version = "new"
)

// equip gives a world the Play's strategies, sizes of volumes and fates.
func (p *Play) equip(w *World, isFresh func(*api.Task) bool) {
	w.Strategy = p.Strategy
	w.JobsEnd = true
	w.Data = p.Data
	if p.Fate == nil {
		return
	}
	old := p.oldVersions()
	w.Fate = func(t *api.Task) Fate {
		if !p.isPlayed(t.ServiceId) {
			return Fate{}
		}
		return p.Fate(t, old.classify(t), isFresh(t))
	}
}

// isPlayed reports whether a service is of the stack that is played.
func (p *Play) isPlayed(service string) bool {
	stack, _ := spec.SplitServiceID(service)
	return stack == p.After.Spec.Name
}

// oldVersions has the version hashes in Play.Before, by name of the service.
type oldVersions map[string]string

func (p *Play) oldVersions() oldVersions {
	old := oldVersions{}
	for _, svc := range p.Before.Spec.Services {
		old[svc.Name] = spec.Version(svc.Task)
	}
	return old
}

func (old oldVersions) classify(t *api.Task) Version {
	if _, name := spec.SplitServiceID(t.ServiceId); t.Version == old[name] {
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
