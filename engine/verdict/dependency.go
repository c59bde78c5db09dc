package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/spec"
	"orch/engine/state"
)

// A known cause comes first. If web depends on api, api depends on db, and the node of db is down, then the causes of
// web and api both name db and that node.

// detectionLag is how long clients may have been failing before the outage of their dependency is noticed.
const detectionLag = 2 * time.Minute

// blameFailure returns the dependency whose outage explains a failure of the service's program, or else that failure.
func (s service) blameFailure(own fact) fact {
	other, health := s.findService(s.view.AllNeeds(s.row), func(health *api.HealthVerdict) bool {
		return failsClients(health) && !isLongBefore(own.since, health.Since)
	})
	if other == nil {
		return own
	}
	name := strings.TrimPrefix(other.Id, s.row.Stack+"/")
	text := fmt.Sprintf("%s, which it depends on, is %s; %s", name, HealthWords(health.State), own.cause.Text)
	// An unknown start stays unknown: the service may have been healthy for long after its dependency failed.
	return fact{dueTo(other, health, text), own.since}
}

func failsClients(h *api.HealthVerdict) bool {
	if h.State == api.HealthStopped {
		return true
	}
	// Its tasks notice the outage of its own dependency one by one, and its clients may notice it sooner.
	if h.State == api.HealthDegraded && h.Cause.GetCode() == api.CauseDependency {
		return true
	}
	// A program that fails while its database is first starting has a fault of its own, or none.
	isOut := h.State == api.HealthDown || h.State == api.HealthFailingClients
	return isOut && h.Cause.GetCode() != api.CauseFirstStart
}

// isLongBefore reports whether a failure is known to be older than the outage that might explain it.
func isLongBefore(failure, outage *timestamppb.Timestamp) bool {
	return failure != nil && outage != nil && outage.AsTime().Sub(failure.AsTime()) > detectionLag
}

// blameWait returns the dependency whose fault keeps a task waiting, or the zero value.
func (s service) blameWait(text string, since *timestamppb.Timestamp) fact {
	awaited := slices.Concat(s.view.Needs(s.row), s.pausingServers())
	other, health := s.findService(awaited, func(health *api.HealthVerdict) bool {
		// One that is scaled to 0 holds up no task, unlike one whose stack is stopped.
		return hasFault(health) || health.Cause.GetCode() == api.CauseStopped
	})
	if other == nil {
		return fact{}
	}
	return fact{dueTo(other, health, text), since}
}

// pausingServers returns the servers of the database that the service is paused for. Its tasks wait for them even
// without depends_on.
func (s service) pausingServers() (all []*api.Service) {
	database := s.view.PauseOf(s.row).Row
	if database.GetPause() == nil || database.Pause.Stopping {
		return nil // until the data has been replaced, the servers aren't meant to run
	}
	for _, other := range s.view.ServicesOf(s.row.Stack) {
		if other.Id != s.row.Id && s.view.IsServerOf(other, database) {
			all = append(all, other)
		}
	}
	return all
}

// awaitedStart returns the id of the starting service at the end of the dependencies that this one waits for, or "".
func (s service) awaitedStart() string {
	isStarting := func(health *api.HealthVerdict) bool {
		code := health.Cause.GetCode()
		return health.State == api.HealthDown && (code == api.CauseFirstStart || code == api.CauseStarting)
	}
	// A job is never down, so the search goes on to what a migration is waiting for.
	waiting := []*api.Service{s.row}
	for i := 0; i < len(waiting); i++ {
		awaited := s.awaitedBy(waiting[i])
		if other, health := s.findService(awaited, isStarting); other != nil {
			return cmp.Or(health.Cause.Dependency, other.Id)
		}
		for _, other := range awaited {
			if other.Spec.Mode == api.ModeJob && !slices.Contains(waiting, other) {
				waiting = append(waiting, other)
			}
		}
	}
	return ""
}

// awaitedBy returns the dependencies that keep all tasks of a service from starting.
func (s service) awaitedBy(row *api.Service) (all []*api.Service) {
	if slices.ContainsFunc(s.view.TasksOf(row.Id), state.MayRun) {
		return nil
	}
	for _, d := range reconcile.Dependencies(s.view, row, s.now) {
		other := s.view.Service(spec.ServiceID(row.Stack, d.Service))
		if other != nil && d.Missing != "" {
			all = append(all, other)
		}
	}
	return all
}

// findService returns the first of some services whose health matches, or nil.
func (s service) findService(
	all []*api.Service, matches func(*api.HealthVerdict) bool,
) (*api.Service, *api.HealthVerdict) {
	for _, other := range all {
		health := s.healthOf(other)
		// In a cycle, one service has to keep its own cause.
		leadsBack := health == nil || health.Cause.GetDependency() == s.row.Id
		if !leadsBack && matches(health) {
			return other, health
		}
	}
	return nil, nil
}

// dueTo returns the cause that lies with another service, or with whatever that one's health names.
func dueTo(other *api.Service, health *api.HealthVerdict, text string) *api.VerdictCause {
	return &api.VerdictCause{
		Code: api.CauseDependency, Text: text,
		Dependency: cmp.Or(health.Cause.GetDependency(), other.Id), Node: health.Cause.GetNode(),
	}
}

// adviseOnDependency replaces the advice on requests that fail because of a dependency. A rollback wouldn't help.
func (s service) adviseOnDependency() {
	for _, p := range s.status.Problems {
		if p.Code == api.SymptomRequestsFailing {
			p.Advice = cmp.Or(s.adviceDuringOutage(), s.adviceAfterOutage(p.Since), p.Advice)
		}
	}
}

// adviceDuringOutage returns what to do about the dependency that the service's health blames, or "".
func (s service) adviceDuringOutage() string {
	cause := s.status.Health.Cause
	if cause.GetDependency() == "" {
		return ""
	}
	advice := "run `orch explain " + cause.Dependency + "`"
	if s.view.NodeNamed(cause.Node).GetDrainStops() {
		advice = "when you are done with its node, run `orch node activate " + cause.Node + "`"
	}
	return "it needs " + cause.Dependency + ", which isn't working; " + advice
}

// symptomLag is how long nodes go on reporting failed requests if no new ones show that they work again.
const symptomLag = 5 * time.Minute

// adviceAfterOutage returns the advice on requests that began to fail before a dependency came back just now, or "".
func (s service) adviceAfterOutage(failingSince *timestamppb.Timestamp) string {
	if failingSince == nil {
		return "" // its agents are too old to say
	}
	other, _ := s.findService(s.view.AllNeeds(s.row), func(health *api.HealthVerdict) bool {
		since := health.Since.AsTime()
		serves := health.State == api.HealthOK && health.Serving > 0
		return serves && since.After(failingSince.AsTime()) && s.now.Sub(since) < symptomLag
	})
	if other == nil {
		return ""
	}
	return fmt.Sprintf("it needs %s, which has only just become ready; if new requests still fail, "+
		"read `orch logs %s --since 5m`", other.Id, s.row.Stack)
}
