package render

import (
	"cmp"
	"fmt"
	"time"

	"orch/engine/api"
	"orch/engine/verdict"
)

// This file has the lines of progress that are about the release as a whole.

// isReleaseOpen reports whether a command waits for a release that hasn't ended.
func isReleaseOpen(s verdict.Standing) bool { return !s.TasksOnly && s.Stack.Outcome == "" }

// rollbackText returns a line about the release if it is being rolled back, or "".
func rollbackText(s verdict.Standing) string {
	if !isReleaseOpen(s) || s.Stack.Phase != api.PhaseRollback {
		return ""
	}
	return fmt.Sprintf("Rolling back release %d: %s", s.Stack.Release, ResultText(s.Reason))
}

// queuedText returns a line about the release if it is queued, or "".
func queuedText(s verdict.Standing) string {
	ahead := verdict.QueuedBehind(s.Stack)
	if !isReleaseOpen(s) || ahead == 0 {
		return ""
	}
	return fmt.Sprintf("Release %d is queued behind release %d, which has to end first.", s.Stack.Release, ahead)
}

// blockedText returns where the release, or the one that it is queued behind, is blocked, and why. Both are "" if it
// isn't.
func blockedText(s verdict.Standing) (where, cause string) {
	change := verdict.OfStack(s.Stack).Change
	if !isReleaseOpen(s) || change.State != api.ChangeBlocked {
		return "", ""
	}
	underway := cmp.Or(verdict.QueuedBehind(s.Stack), s.Stack.Release)
	return fmt.Sprintf("Release %d is blocked at %s", underway, change.Cause.GetService()), change.Cause.GetText()
}

// headings returns the lines above the services on a terminal.
func headings(s verdict.Standing) (lines []string) {
	for _, line := range []string{rollbackText(s), queuedText(s), withReason(blockedText(s))} {
		if line != "" {
			lines = append(lines, line)
		}
	}
	return lines
}

// nextQueuedLine returns the line about a release that has entered or left the queue, or "".
func (p *progressLines) nextQueuedLine(s verdict.Standing) string {
	line := queuedText(s)
	if line == p.queued {
		return ""
	}
	p.queued = line
	if line == "" && isReleaseOpen(s) {
		return fmt.Sprintf("Release %d has begun.", s.Stack.Release)
	}
	return line
}

// nextBlockedLine returns the line about a service at which the release has got blocked, or "".
func (p *progressLines) nextBlockedLine(s verdict.Standing, now time.Time) string {
	where, cause := blockedText(s)
	if where != p.blocked {
		p.blocked = where
		p.blockedSince = now
	}
	// A task that has failed may be ready on its next attempt, or fail the release in a moment.
	if where == "" || now.Sub(p.blockedSince) < reasonInterval || p.reportedBlocks[where] {
		return ""
	}
	p.reportedBlocks[where] = true
	for _, service := range p.services {
		if service.crashed || service.hasJustSaid(cause) { // the cause is in the lines about the services
			return where + "."
		}
	}
	return withReason(where, cause)
}

// printHandOver says that the command now follows the release of a scale. In JSON, each status has that number.
func (p *Progress) printHandOver(from, to uint64) {
	if p.json {
		return
	}
	if p.Width > 0 {
		p.Block("")
	}
	fmt.Fprintf(p.out, "A service was scaled, so release %d continues as release %d.\n", from, to)
}
