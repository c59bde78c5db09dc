package render

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"orch/cmd/internal/term"
	"orch/engine/api"
)

const (
	// reasonInterval is the shortest time between two lines that differ only in the reason.
	reasonInterval = 2 * time.Second
	// lastingReason is how long a service whose tasks have failed must wait for the same reason before that is printed.
	// Shorter waits are the steps of each new attempt.
	lastingReason = 10 * time.Second
)

// progressLines decides which lines show the progress of a stack where there is no terminal: one for each change, but
// a crash loop only once. The zero value is ready for use.
type progressLines struct {
	rollback string // the last line about a rollback
	crashed  bool   // a task of the stack has failed
	services map[string]*serviceLines
}

// serviceLines is what was printed about a service.
type serviceLines struct {
	state, line string // of the last line
	at          time.Time
	crashed     bool
	seen        map[string]bool // states, failures and gists of lines that were printed
	gist        string          // of the current status
	since       time.Time       // of gist
}

// next returns the lines to print for a status.
func (p *progressLines) next(s *api.StackStatus, now time.Time) (lines []string) {
	if line := rollbackText(s); line != "" && p.rollback != line {
		service, cause, _ := strings.Cut(ResultText(s.Reason), ": ")
		if p.rollback = line; p.crashed || p.services[service].hasJustSaid(cause) { // the failure was printed
			line = fmt.Sprintf("Rolling back release %d.", s.Release)
		}
		lines = append(lines, line)
	}
	if p.services == nil {
		p.services = map[string]*serviceLines{}
	}
	restarts := func(s *api.ServiceStatus) bool { return s.LastFailure != "" }
	p.crashed = p.crashed || slices.ContainsFunc(s.Services, restarts)
	final := s.Converged || s.Failed && !p.crashed // the command's error sums up a crash loop
	for _, svc := range s.Services {
		l := p.services[svc.Name]
		if l == nil {
			l = &serviceLines{seen: map[string]bool{}}
			p.services[svc.Name] = l
		}
		if failure := "failure: " + withoutDigits(svc.LastFailure); svc.LastFailure != "" && !l.seen[failure] {
			l.crashed, l.seen[failure] = true, true
			line := svc.Name + ": restarting"
			if !l.hasJustSaid(term.Line(svc.LastFailure)) { // a rollout reports a failure before the slot restarts
				line = withReason(line, svc.LastFailure)
			}
			l.line = line + " (repeats are not shown)"
			lines = append(lines, l.line)
		}
		if line := l.next(s, svc, final, p.crashed, now); line != "" {
			lines = append(lines, line)
		}
	}
	return lines
}

// next returns the line to print about a service, or "". final is set if no change may be held back. once is set if
// lines must not repeat: those of a service that waits for one in a crash loop would.
func (l *serviceLines) next(s *api.StackStatus, svc *api.ServiceStatus, final, once bool, now time.Time) string {
	why := why(s, svc)
	state := fmt.Sprintf("%s: %s %s", svc.Name, stateText(svc), ready(svc))
	line := withReason(state, why)
	if svc.Ready == 0 && strings.HasPrefix(why, stateText(svc)+" ") { // don't say the state twice
		line = withReason(svc.Name, why)
	}
	if gist := state + ": " + withoutDigits(why); gist != l.gist {
		l.gist, l.since = gist, now
	}
	isAttempt := svc.Ready == 0 &&
		slices.Contains([]string{api.ServiceWaiting, api.ServiceStarting, api.ServiceFailing}, svc.State)
	switch {
	case line == l.line:
		return ""
	case svc.Mode == api.ModeJob && svc.State == api.ServiceWaiting && svc.Ready == svc.Want && why == "":
		return "" // its run is about to end, or the next one to start
	case final:
	case svc.State == api.OutcomeRolledBack && s.Phase == api.PhaseForward && s.Outcome == "" &&
		now.Sub(l.since) < reasonInterval:
		return "" // the release is likely to turn around, and the line about that comes first
	case once && l.seen[l.gist], state == l.state && now.Sub(l.at) < reasonInterval:
		return ""
	case svc.LastFailure != "" && strings.Contains(why, svc.LastFailure): // it was printed with the restart
		if line = state; isAttempt || l.seen[state] {
			return ""
		}
	case l.crashed && (isAttempt || l.seen[state]) && now.Sub(l.since) < lastingReason:
		return ""
	}
	l.state, l.line, l.at = state, line, now
	l.seen[state], l.seen[l.gist] = true, true
	return line
}

// hasJustSaid reports whether the last line about a service has a text. l may be nil.
func (l *serviceLines) hasJustSaid(text string) bool {
	return l != nil && text != "" && strings.Contains(l.line, text)
}

// withoutDigits returns a text without what differs between attempts: their numbers, and times.
func withoutDigits(text string) string {
	return strings.Join(strings.FieldsFunc(text, unicode.IsDigit), "")
}
