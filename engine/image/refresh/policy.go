package refresh

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/image/tags"
	"orch/engine/spec/hours"
	"orch/internal/prose"
)

// isAutomaticUse reports whether all services that run a use's image have a policy. Jobs only follow them.
func isAutomaticUse(u tags.Use) bool {
	with, without := servicesByPolicy(u.Programs)
	return len(with) > 0 && len(without) == 0
}

// servicesByPolicy returns the names of the services among some programs that have a policy, and of those that don't.
func servicesByPolicy(programs []*api.ServiceSpec) (with, without []string) {
	for _, p := range programs {
		name := serviceOf(p)
		if isJob(p) || slices.Contains(with, name) || slices.Contains(without, name) {
			continue
		}
		if p.Refresh != nil {
			with = append(with, name)
		} else {
			without = append(without, name)
		}
	}
	return with, without
}

// serviceOf returns the name of the service or job that a program belongs to.
func serviceOf(program *api.ServiceSpec) string {
	name, _, _ := strings.Cut(program.Name, "/")
	return name
}

// isJob reports whether a program is a job, or a job's sidecar, which has no mode.
func isJob(program *api.ServiceSpec) bool { return program.Mode == api.ModeJob || program.Job != nil }

// policy is what all services of a tag agree to.
type policy struct {
	windows []*hours.Hours
	minAge  time.Duration
}

// commonPolicy returns the policy for a tag's programs, or why they have none in common.
func commonPolicy(programs []*api.ServiceSpec, now time.Time) (policy, error) {
	with, without := servicesByPolicy(programs)
	if len(without) > 0 {
		return policy{}, fmt.Errorf("a tag moves for the whole stack, but refresh is only set for %s; "+
			"set it for %s too", prose.List(with), prose.List(without))
	}
	var p policy
	var texts []string
	for _, program := range programs {
		if isJob(program) {
			continue
		}
		p.minAge = max(p.minAge, program.Refresh.MinAge.AsDuration())
		if slices.Contains(texts, program.Refresh.Hours) {
			continue
		}
		window, err := hours.Parse(program.Refresh.Hours)
		if err != nil { // this engine's host may lack a time zone that the one which validated it has
			return policy{}, fmt.Errorf("the hours for refreshes of %s are invalid: %w", serviceOf(program), err)
		}
		texts = append(texts, program.Refresh.Hours)
		p.windows = append(p.windows, window)
	}
	if p.nextOpen(now).IsZero() {
		return policy{}, fmt.Errorf("the hours for refreshes of %s never overlap; give them the same hours",
			prose.List(with))
	}
	return p, nil
}

// nextOpen returns the first time from t on at which all windows are open, or zero if there is none.
func (p policy) nextOpen(t time.Time) time.Time { return hours.NextCommon(p.windows, t) }

func (p policy) isOpen(t time.Time) bool { return p.nextOpen(t).Equal(t) }

// hasRoomFor reports whether something that starts when a window opens, within a week of t, ends in a window.
func (p policy) hasRoomFor(d time.Duration, t time.Time) bool {
	const week = 7 * 24 * time.Hour
	const step = 10 * time.Minute // finds each opening, apart from those right after another one
	limit := t.Add(week)
	for start := p.nextOpen(t); !start.IsZero() && !start.After(limit); start = p.nextOpen(start.Add(step)) {
		if p.isOpen(start.Add(d)) {
			return true
		}
	}
	return false
}
