package render

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/verdict"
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

	queued         string // the last line about the queue, until the release has left it
	blocked        string // where the release is blocked now, whether or not that was printed
	blockedSince   time.Time
	reportedBlocks map[string]bool // the values of blocked that were printed
}

// serviceLines is what was printed about a service.
type serviceLines struct {
	last      statusLine
	printedAt time.Time       // of the last line, unless that was about a restart
	crashed   bool            // a task of this service has failed
	seen      map[string]bool // the states, failures and gists that were printed

	endsWithRestart bool // the last line was about a restart

	gist      string // of the current status, whether or not that was printed
	gistSince time.Time
}

// statusLine is a line about a service, with the parts by which it is compared to earlier lines.
type statusLine struct {
	text   string
	state  string // such as "web: starting 0/2"
	reason string
}

func statusLineOf(svc verdict.ServiceStanding) statusLine {
	line := statusLine{state: fmt.Sprintf("%s: %s %s", svc.Status.Name, stateText(svc), ready(svc)), reason: why(svc)}
	line.text = withReason(line.state, line.reason)
	if !svc.HasReadyTask() && strings.HasPrefix(line.reason, stateText(svc)+" ") { // don't say the state twice
		line.text = withReason(svc.Status.Name, line.reason)
	}
	return line
}

// gist returns what stays the same in a line from one attempt to the next.
func (l statusLine) gist() string { return l.state + ": " + withoutDigits(l.reason) }

// next returns the lines to print for a status.
func (p *progressLines) next(s verdict.Standing, now time.Time) (lines []string) {
	// This comes before p.crashed is updated, because it depends on which failures were already printed.
	if line := p.nextRollbackLine(s); line != "" {
		lines = append(lines, line)
	}
	if line := p.nextQueuedLine(s); line != "" {
		lines = append(lines, line)
	}
	if p.services == nil {
		p.reportedBlocks = map[string]bool{}
		p.services = map[string]*serviceLines{}
	}
	if slices.ContainsFunc(s.Services, func(svc verdict.ServiceStanding) bool { return svc.Status.LastFailure != "" }) {
		p.crashed = true
	}
	for _, svc := range s.Services {
		if p.services[svc.Status.Name] == nil {
			p.services[svc.Status.Name] = &serviceLines{seen: map[string]bool{}}
		}
		if line := p.services[svc.Status.Name].nextRestartLine(svc.Status); line != "" {
			lines = append(lines, line)
		}
		if line := p.nextStatusLine(s, svc, now); line != "" {
			lines = append(lines, line)
		}
	}
	if line := p.nextBlockedLine(s, now); line != "" {
		lines = append(lines, line)
	}
	return lines
}

// nextRollbackLine returns the line about a rollback that has not been reported yet, or "".
func (p *progressLines) nextRollbackLine(s verdict.Standing) string {
	line := rollbackText(s)
	if line == "" || line == p.rollback {
		return ""
	}
	p.rollback = line
	service, cause, _ := strings.Cut(ResultText(s.Reason), ": ")
	if p.crashed || p.services[service].hasJustSaid(cause) { // the failure was printed
		return fmt.Sprintf("Rolling back release %d.", s.Stack.Release)
	}
	return line
}

// nextRestartLine returns the line about a task that has failed in a new way, or "".
func (l *serviceLines) nextRestartLine(svc *api.ServiceStatus) string {
	failure := "failure: " + withoutDigits(svc.LastFailure)
	if svc.LastFailure == "" || l.seen[failure] {
		return ""
	}
	l.crashed = true
	l.endsWithRestart = true
	l.seen[failure] = true
	line := svc.Name + ": restarting"
	if !l.hasJustSaid(term.Line(svc.LastFailure)) { // a rollout reports a failure before the slot restarts
		line = withReason(line, svc.LastFailure)
	}
	l.last.text = line + " (repeats are not shown)"
	return l.last.text
}

// nextStatusLine returns the line about the state of a service, or "". A line that it holds back is considered again
// with the next call, which comes within a second.
func (p *progressLines) nextStatusLine(s verdict.Standing, svc verdict.ServiceStanding, now time.Time) string {
	l := p.services[svc.Status.Name]
	line := statusLineOf(svc)
	if line.gist() != l.gist {
		l.gist = line.gist()
		l.gistSince = now
	}
	if line.text == l.last.text {
		return ""
	}
	isWaitingJob := svc.Status.Mode == api.ModeJob && svc.Activity == api.ServiceWaiting
	if isWaitingJob && !svc.LacksTasks() && line.reason == "" {
		return "" // its run is about to end, or the next one to start
	}
	if p.mustPrintAll(s) {
		return l.record(line, now)
	}
	isGoingForward := s.Stack.Phase == api.PhaseForward && isReleaseOpen(s)
	if svc.Activity == api.OutcomeRolledBack && isGoingForward && now.Sub(l.gistSince) < reasonInterval {
		return "" // the release is likely to turn around, and the line about that comes first
	}
	hasRecovered := !svc.LacksTasks() && now.Sub(l.gistSince) >= lastingReason
	if l.endsWithRestart && hasRecovered {
		return l.record(line, now) // even if it is a repeat, because "restarting" must not stay the last word
	}
	if p.crashed && l.seen[l.gist] {
		return "" // a service that waits for one in a crash loop would repeat its lines with each attempt
	}
	if line.state == l.last.state && now.Sub(l.printedAt) < reasonInterval {
		return "" // only the reason has changed
	}
	isStateNews := !isTryingToStart(svc) && !l.seen[line.state]
	if svc.Status.LastFailure != "" && strings.Contains(line.reason, svc.Status.LastFailure) {
		// The reason was printed with the restart, so only the state is left to report.
		if !isStateNews {
			return ""
		}
		line.text = line.state
		return l.record(line, now)
	}
	if l.crashed && !isStateNews && now.Sub(l.gistSince) < lastingReason {
		return "" // it is probably just a step of the next attempt
	}
	return l.record(line, now)
}

// mustPrintAll reports whether no line may be held back, because no status follows.
func (p *progressLines) mustPrintAll(s verdict.Standing) bool {
	isUnmet := func(svc verdict.ServiceStanding) bool { return svc.Result != verdict.GoalMet }
	if s.Result == verdict.GoalFailed && p.crashed && slices.ContainsFunc(s.Services, isUnmet) {
		return false // the command's error sums up a crash loop
	}
	return s.Result != verdict.GoalPending
}

// isTryingToStart reports whether a service is in one of the states that a crash loop cycles through.
func isTryingToStart(svc verdict.ServiceStanding) bool {
	return !svc.HasReadyTask() &&
		slices.Contains([]string{api.ServiceWaiting, api.ServiceStarting, api.ServiceFailing}, svc.Activity)
}

// record notes that a line is printed, and returns its text.
func (l *serviceLines) record(line statusLine, now time.Time) string {
	l.last = line
	l.printedAt = now
	l.endsWithRestart = false
	l.seen[line.state] = true
	l.seen[l.gist] = true
	return line.text
}

// hasJustSaid reports whether the last line about a service has a text. l may be nil.
func (l *serviceLines) hasJustSaid(text string) bool {
	return l != nil && text != "" && strings.Contains(l.last.text, text)
}

// withoutDigits returns a text without what differs between attempts: their numbers, and times.
func withoutDigits(text string) string {
	return strings.Join(strings.FieldsFunc(text, unicode.IsDigit), "")
}
