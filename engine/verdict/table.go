package verdict

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
)

// Healths has the states of a health, the one that says most about a stack last.
var Healths = []string{
	api.HealthStopped, api.HealthAsleep, api.HealthOK, api.HealthDegraded, api.HealthFailingClients, api.HealthDown,
}

// Changes has the states of a change.
var Changes = []string{
	api.ChangeNone, api.ChangeProgressing, api.ChangeQueued, api.ChangeBlocked, api.ChangeAwaitingOperator,
	api.ChangeFailedRestored, api.ChangeFailedMixed,
}

// HealthWords returns the state of a health as it reads after "it is".
func HealthWords(healthState string) string {
	if healthState == api.HealthFailingClients {
		return "failing its clients"
	}
	return healthState
}

// ChangeWords returns the state of a change as people read it.
func ChangeWords(changeState string) string {
	if changeState == api.ChangeAwaitingOperator {
		return "waiting for an operator"
	}
	return strings.ReplaceAll(changeState, "_", " and ")
}

// Tone is how good a verdict is. It selects a color.
type Tone string

// The tones.
const (
	Good Tone = "good"
	Busy Tone = "busy" // in progress: it needs nobody
	Warn Tone = "warn" // it serves, but needs a person
	Bad  Tone = "bad"
	Idle Tone = "idle" // nothing runs, and nothing should
)

// Forever is the NoteFor of what never becomes a problem.
const Forever time.Duration = 1<<63 - 1

// Entry says how all views show the verdicts that match it.
type Entry struct {
	// A verdict matches if it has these states, and one of these causes: of its health if Health is set, and otherwise
	// of its change. An empty field matches anything.
	Health, Change string
	Causes         []string

	Badge string // in the web UI
	Tone  Tone
	// State is the column STATE of a stack. Scripts wait while that is "converging", so it covers several entries.
	State string
	// NoteFor is for how long doctor only lists it as a note, before it becomes a problem.
	NoteFor time.Duration
}

const converging = "converging"

var ordinaryCauses = []string{api.CauseFirstStart, api.CauseStarting, api.CauseOperation}

// Table has an entry for every verdict. The first one that matches applies, so what hurts clients comes before what
// needs an operator, and that before what needs nobody. docs/reference/health.md has a copy.
var Table = []Entry{
	{Health: api.HealthStopped, Causes: []string{api.CauseRemoved},
		Badge: "removing", Tone: Idle, State: "removing", NoteFor: Forever},
	{Health: api.HealthStopped, Causes: []string{api.CauseStopped}, Change: api.ChangeNone,
		Badge: "stopped", Tone: Idle, State: "stopped", NoteFor: Forever},
	{Health: api.HealthStopped, Causes: []string{api.CauseStopped},
		Badge: "stopping", Tone: Idle, State: "stopping", NoteFor: Forever},

	{Health: api.HealthDown, Causes: []string{api.CauseFirstStart}, Change: api.ChangeProgressing,
		Badge: "starting", Tone: Busy, State: converging},
	{Health: api.HealthDown, Causes: []string{api.CauseFirstStart}, Change: api.ChangeQueued,
		Badge: "starting", Tone: Busy, State: converging},
	{Health: api.HealthDown, Badge: "down", Tone: Bad, State: "down"},
	{Health: api.HealthFailingClients, Badge: "clients fail", Tone: Bad, State: "failing"},

	{Change: api.ChangeFailedMixed, Badge: "failed", Tone: Bad, State: "failed"},
	{Change: api.ChangeAwaitingOperator, Causes: []string{api.CausePaused},
		Badge: "paused", Tone: Warn, State: "paused"},
	{Change: api.ChangeBlocked, Badge: "blocked", Tone: Warn, State: converging, NoteFor: time.Minute},

	{Health: api.HealthDegraded, Causes: ordinaryCauses, Change: api.ChangeProgressing,
		Badge: converging, Tone: Busy, State: converging, NoteFor: 10 * time.Minute},
	{Health: api.HealthDegraded, Causes: ordinaryCauses, Change: api.ChangeQueued,
		Badge: converging, Tone: Busy, State: converging, NoteFor: 10 * time.Minute},
	{Health: api.HealthDegraded, Badge: "degraded", Tone: Warn, State: "degraded"},

	{Change: api.ChangeFailedRestored, Badge: "rolled back", Tone: Warn, State: "rolled back"},
	{Change: api.ChangeAwaitingOperator, Badge: "waiting", Tone: Warn, State: converging, NoteFor: Forever},
	{Change: api.ChangeProgressing, Causes: []string{api.CauseRollback},
		Badge: "rolling back", Tone: Warn, State: "rolling back", NoteFor: Forever},
	{Change: api.ChangeQueued, Badge: "queued", Tone: Busy, State: converging, NoteFor: Forever},
	{Change: api.ChangeProgressing, Badge: converging, Tone: Busy, State: converging, NoteFor: Forever},

	{Health: api.HealthStopped, Badge: "no replicas", Tone: Idle, State: "running", NoteFor: Forever},
	{Health: api.HealthAsleep, Badge: "asleep", Tone: Idle, State: "running", NoteFor: Forever},
	{Health: api.HealthOK, Change: api.ChangeNone, Badge: "running", Tone: Good, State: "running", NoteFor: Forever},
}

// Entry returns how a verdict is shown.
func (v Verdict) Entry() Entry {
	for _, e := range Table {
		if e.matches(v) {
			return e
		}
	}
	// A newer engine has sent a state that this version doesn't know. It must not pass for a good one.
	return Entry{Badge: "unknown", Tone: Warn, State: "unknown"}
}

// IsAboutBadHealth reports whether the entry's words say that it doesn't serve as it should.
func (e Entry) IsAboutBadHealth() bool { return e.Health != "" && (e.Tone == Bad || e.Tone == Warn) }

func (e Entry) matches(v Verdict) bool {
	if cmp.Or(e.Health, v.Health.State) != v.Health.State || cmp.Or(e.Change, v.Change.State) != v.Change.State {
		return false
	}
	cause := v.Change.Cause
	if e.Health != "" {
		cause = v.Health.Cause
	}
	return e.Causes == nil || slices.Contains(e.Causes, cause.GetCode())
}

// ServiceState returns the column STATE of a service. Bad health comes first. Otherwise it is the service's own word
// for what it is doing, such as "updating" or "scheduled", which is more exact than the table's.
func ServiceState(stack *api.StackStatus, s *api.ServiceStatus) string {
	e := OfService(stack, s).Entry()
	if e.IsAboutBadHealth() && s.Mode != api.ModeJob {
		return e.State
	}
	if IsMoveBlocked(s) {
		return api.ChangeBlocked
	}
	return s.GetState()
}

// IsMoveBlocked reports whether a service serves, while the tasks that should take over without a rollout can't start,
// as after a change of its constraints. Its own word for that is "starting".
func IsMoveBlocked(s *api.ServiceStatus) bool {
	serves := s.GetHealth().GetState() == api.HealthOK
	return serves && s.State == api.ServiceStarting && s.Change.GetState() == api.ChangeBlocked
}

// ServiceBadge returns the badge of a service. Where the table only says "converging" or "running", it has the
// service's own word instead.
func ServiceBadge(stack *api.StackStatus, s *api.ServiceStatus) (string, Tone) {
	e := OfService(stack, s).Entry()
	activities := []string{api.ServiceStarting, api.ServiceUpdating, api.ServiceScaling, api.ServiceReloading}
	switch {
	case e.Badge == converging && slices.Contains(activities, s.GetState()):
		return s.State, e.Tone
	case e.Tone == Good && s.State == api.ServiceFailed: // a job whose failure has no consequences
		return api.ServiceIdle, e.Tone
	case e.Tone == Good: // it may also be completed, scheduled or idle
		return s.State, e.Tone
	}
	return e.Badge, e.Tone
}
