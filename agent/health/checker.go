package health

import (
	"context"
	"errors"
	"time"

	"orch/engine/api"
	"orch/internal/wake"
)

// Result is the state of a check after its latest probe.
type Result struct {
	Healthy  bool
	Failures int    // consecutive, without those of the start period
	Error    string // of the latest failed probe; empty after a success
	// Slow is set if the latest probe has timed out, and no probe has recently failed in another way. Such a failure
	// counts until a probe passes, or until as many have timed out as the check has retries.
	Slow    bool
	Warning Warning // of the latest probe that has passed, while the task is healthy
}

// ErrNotProbed is wrapped by the errors of probes that could not run because the
// task's runtime is unavailable. They don't count as failures.
var ErrNotProbed = errors.New("the task could not be probed")

type thawKey struct{}

// WithThaw returns a context in which Run doesn't probe a frozen task, and repeats a probe during which it was frozen.
// await returns once the task isn't frozen or its context ends, with the number of times that it has been.
func WithThaw(ctx context.Context, await func(context.Context) uint64) context.Context {
	return context.WithValue(ctx, thawKey{}, await)
}

func awaitThaw(ctx context.Context) uint64 {
	if await, ok := ctx.Value(thawKey{}).(func(context.Context) uint64); ok {
		return await(ctx)
	}
	return 0
}

// eagerPause returns the pause between two probes of a starting task, for which requests may be waiting. It adds
// about an eighth to the time that the start takes. Probes that are costly, as commands are on a busy host, leave three
// quarters of the time to the task, unless that would double the time of its start.
func eagerPause(sinceStart, probeTook time.Duration) time.Duration {
	const (
		minPause  = 5 * time.Millisecond
		headStart = 100 * time.Millisecond // lets the first probes pause, too, when hardly any time has passed
	)
	forCostlyProbe := min(3*probeTook, sinceStart+headStart)
	return max(minPause, sinceStart/8, forCostlyProbe)
}

// eagerFor is how long after its start period a task that was never healthy is probed more often than once an interval.
// A rollout waits that long for it.
const eagerFor = 5 * time.Minute

// Run probes until ctx ends and returns its error. It reports the first result
// and each change. The check's fields mean the same as in Docker: a probe that
// takes longer than timeout fails; a task is unhealthy after retries consecutive
// failures; failures during start_period don't count, but a success ends that
// period. Before the first success, Run probes more often than once an interval,
// so that a task is ready as soon as possible: the pause grows to start_interval. Of
// those failures at most one an interval counts. probe and report are called from
// Run's goroutine.
func Run(
	ctx context.Context, c *api.HealthCheck, probe func(context.Context) (Warning, error), report func(Result),
) error {
	t := newTally(c)
	eagerUntil := t.countFrom.Add(eagerFor)
	startInterval := orElse(c.GetStartInterval().AsDuration(), t.interval)
	hasReported := false
	started := time.Now()
	for {
		freezes := awaitThaw(ctx)
		probed := time.Now()
		bounded, cancel := context.WithTimeout(ctx, t.timeout)
		warning, err := probe(bounded)
		if err == nil && c.GetType() != api.HealthCmd { // a command gets extra time if Docker is slow to start it
			err = bounded.Err() // an answer after the timeout is a failure
		}
		cancel()
		wasFrozen := awaitThaw(ctx) != freezes
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if wasFrozen {
			continue // the probe says nothing about the task
		}
		previous := t.result
		if err == nil {
			t.addSuccess(warning)
		} else if !errors.Is(err, ErrNotProbed) {
			t.addFailure(err, time.Now())
		}
		if !hasReported || t.result != previous {
			report(t.result)
			hasReported = true
		}
		wait := t.interval
		if !t.hasSucceeded && time.Now().Before(eagerUntil) {
			wait = min(eagerPause(time.Since(started), time.Since(probed)), startInterval)
		}
		if !wake.Sleep(ctx, wait) {
			return ctx.Err()
		}
	}
}

// tally turns the outcomes of a check's probes into its Result.
type tally struct {
	interval, timeout time.Duration
	retries           int

	result       Result
	hasSucceeded bool
	// countFrom is when the next failure counts, until the first success: after the start period, and then once an
	// interval. Otherwise the frequent probes of a starting task would use up its retries at once.
	countFrom time.Time
	// timeoutsUntilSlow is how many more probes have to time out until the last failure of another kind is forgotten.
	timeoutsUntilSlow int
}

func newTally(c *api.HealthCheck) *tally {
	return &tally{
		interval:  orElse(c.GetInterval().AsDuration(), DefaultInterval),
		timeout:   orElse(c.GetTimeout().AsDuration(), DefaultTimeout),
		retries:   retriesOf(c),
		countFrom: time.Now().Add(c.GetStartPeriod().AsDuration()),
	}
}

func (t *tally) addSuccess(warning Warning) {
	t.result = Result{Healthy: true, Warning: warning}
	t.hasSucceeded = true
	t.timeoutsUntilSlow = 0
}

func (t *tally) addFailure(err error, now time.Time) {
	t.result.Error = cause(err).Error()
	if errors.Is(err, context.DeadlineExceeded) {
		t.result.Error = "no answer within " + t.timeout.String()
	}
	if errors.Is(cause(err), errTimeout) {
		t.timeoutsUntilSlow--
	} else {
		t.timeoutsUntilSlow = t.retries
	}
	t.result.Slow = t.timeoutsUntilSlow <= 0
	if t.hasSucceeded || !now.Before(t.countFrom) {
		t.result.Failures++
		t.countFrom = now.Add(t.interval)
	}
	if t.result.Failures >= t.retries {
		t.result.Healthy = false
		t.result.Warning = Warning{}
	}
}

func retriesOf(c *api.HealthCheck) int {
	if c.GetRetries() <= 0 {
		return DefaultRetries
	}
	return int(c.GetRetries())
}

// Unhealthy reports whether r has as many consecutive failures as c allows.
func Unhealthy(c *api.HealthCheck, r Result) bool {
	return !r.Healthy && r.Failures >= retriesOf(c)
}

func orElse(d, otherwise time.Duration) time.Duration {
	if d > 0 {
		return d
	}
	return otherwise
}
