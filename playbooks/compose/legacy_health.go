// Legacy: health checks as builds before 0.1.0 (5521930) and 0.1.0 (2a761d3) translated them.

package compose

import (
	"cmp"
	"slices"
	"time"

	"orch/internal/span"
)

// The times of health checks in 0.1.0.
const (
	releasedInterval   = 10 * time.Second // the default
	minReleasedTimeout = 3 * time.Second  // the shortest default
)

func (l *legacy) healthShell(s *service, script []any) []any {
	differs := l.hasOwnPath(s) || len(script) > 1
	if differs && l.keepsEarly(s, s.path, "the health check runs sh without arguments") {
		return []any{text("sh"), text("-c"), script[0]}
	}
	return l.importer.healthShell(s, script)
}

func (l *legacy) setHealthcheck(s *service, command list, options []part) {
	if l.isReleased(s) {
		s.args["health"] = healthCall(command, l.releasedTimes(s, options))
		return
	}
	l.importer.setHealthcheck(s, command, options)
}

// releasedTimes completes the times as 0.1.0 did: the timeout is never longer than the interval, and the defaults are
// shorter than Docker's.
func (l *legacy) releasedTimes(s *service, options []part) []part {
	if l.earlyService(s.nameInStack) == nil { // 0.1.0 took 0 for the default, which early builds didn't
		options = slices.DeleteFunc(options, l.isZeroTime)
	}
	givenInterval := l.durationOr(options, "interval", releasedInterval)
	givenTimeout := l.durationOr(options, "timeout", 0)

	// A timeout could stretch a short interval, but only up to the default one. Without a timeout, the interval was
	// used, within bounds.
	timeout := min(givenTimeout, max(givenInterval, releasedInterval))
	if givenTimeout == 0 {
		timeout = min(max(givenInterval, minReleasedTimeout), releasedInterval)
	}
	interval := max(givenInterval, timeout)

	dockerInterval := l.durationOr(options, "interval", dockerHealthDefault)
	dockerTimeout := cmp.Or(givenTimeout, dockerHealthDefault)
	if interval != dockerInterval || timeout != dockerTimeout {
		effect := "the health check runs every " + span.Format(interval) + " with a timeout of " + span.Format(timeout)
		l.noteDeferred(below(s.path, "healthcheck"), effect, untilServiceChanges)
	}
	// A time that stays the same isn't written again, because it may be a param.
	if interval != givenInterval {
		options = withDuration(options, "interval", interval)
	}
	if timeout != givenTimeout {
		options = withDuration(options, "timeout", timeout)
	}
	return options
}

// durationOr returns the current value of an option, or fallback if it has none.
func (l *legacy) durationOr(options []part, name string, fallback time.Duration) time.Duration {
	i := indexOfArgument(options, name)
	if i < 0 {
		return fallback
	}
	d, err := time.ParseDuration(l.valueOfNode(options[i].value))
	if err != nil {
		return fallback
	}
	return d
}
