package eval

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"go.starlark.net/starlark"
	"google.golang.org/protobuf/proto"

	"orch/builtins"
	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/spec"
)

// Limits of one call of a strategy.
const (
	MaxStrategySteps = DefaultMaxSteps / 10
	MaxStrategyTime  = 2 * time.Second // evaluation of its module included
)

// Strategies runs strategies in this process: it calls their function from its top,
// and ops that are in the journal return their results. The zero value is ready for
// use. Worker does the same in a child process, for engines, which can't trust
// strategies.
type Strategies struct {
	MaxTime time.Duration // 0: MaxStrategyTime
	Cover   *Coverage     // records their coverage; may be nil
	cache   moduleCache
	// narrowed has the last bundle that was narrowed, and the result. A simulation asks about the same one many times.
	narrowed atomic.Pointer[narrowedBundle]
}

// narrowedBundle is a bundle, and the result of narrow for it.
type narrowedBundle struct{ whole, library *api.Bundle }

var _ rollout.Strategy = (*Strategies)(nil)

// Next implements rollout.Strategy. Errors in the strategy are returned as *Error.
func (s *Strategies) Next(q rollout.Question) (*api.Op, error) { return s.next(q, nil) }

// next is Next with builtins.Replay.Await.
func (s *Strategies) next(q rollout.Question, await func(*api.Op) []*api.Op) (*api.Op, error) {
	if v := q.Rollout.GetApiVersion(); v > rollout.APIVersion {
		return nil, fmt.Errorf("the rollout started with version %d of the ops, but this engine supports only %d: "+
			"upgrade it, or `orch rollout abort %s`", v, rollout.APIVersion, q.Rollout.ServiceId)
	}
	id, name, ok := cutStrategy(strategyOf(q.Rollout.Policy))
	if !ok {
		return nil, fmt.Errorf("%s %q is not of the form FILE:FUNCTION", roleOf(q), q.Rollout.Policy.GetStrategy())
	}
	replay, err := builtins.NewReplay(q.Rollout, q.Journal)
	if err != nil {
		return nil, fmt.Errorf("cannot run %s %s: %w", roleOf(q), name, err)
	}
	replay.Await = await
	kwargs, err := argumentsOf(q.Rollout.Policy)
	if err != nil {
		return nil, fmt.Errorf("cannot run %s %s: %w", roleOf(q), name, err)
	}
	thread := &starlark.Thread{Name: name}
	limits := Options{MaxTime: cmp.Or(s.MaxTime, MaxStrategyTime), what: roleOf(q)}
	call := func() (*api.Op, error) {
		m, err := s.cache.module(thread, s.narrow(q, id), id, s.Cover)
		if err != nil {
			return nil, err
		}
		if s.Cover != nil {
			thread.SetLocal(counting, true)
		}
		return m.call(thread, q, name, replay, kwargs)
	}
	if q.Scale != nil { // a scaling policy, whose calls are short and frequent
		return boundedInPlace(thread, limits, call)
	}
	return bounded(context.Background(), thread, limits, id, func(func()) (*api.Op, error) { return call() })
}

// call calls a strategy's function on a thread that has limits.
func (m *strategyModule) call(
	thread *starlark.Thread, q rollout.Question, name string, replay *builtins.Replay, kwargs []starlark.Tuple,
) (*api.Op, error) {
	fn, ok := m.globals[name].(*starlark.Function)
	if !ok {
		return nil, fmt.Errorf("%s has no function %q", m.key.id, name)
	}
	limitSteps(thread, roleOf(q), MaxStrategySteps)
	run := &builtins.Run{Replays: true, Root: m.e.root, Params: m.e.run.Params, ReadFile: m.e.bundled,
		ListFiles: m.e.bundledFolder}
	run.Attach(thread)
	thread.Load = nil
	var r starlark.Value = replay
	if q.Alert {
		r = builtins.Watch{Replay: replay}
	} else if q.Scale != nil {
		r = &builtins.Scaling{Replay: replay, Input: q.Scale}
	}
	result, err := starlark.Call(thread, fn, starlark.Tuple{r}, kwargs)
	if q.Alert && err == nil && len(run.Problems) == 0 {
		return builtins.Verdict(fn, result)
	}
	if s, ok := r.(*builtins.Scaling); ok && err == nil && len(run.Problems) == 0 {
		var op *api.Op
		if op, err = builtins.PolicyResult(fn, result); err == nil {
			op.During = s.During
			return op, nil
		}
	}
	if op := replay.PendingOp(); op != nil && errors.Is(err, builtins.ErrSuspended) {
		if _, err := proto.Marshal(op); err != nil { // text that isn't UTF-8
			return nil, fmt.Errorf("%s: the op can't be stored: %w", op.Origin, err)
		}
		return op, nil
	}
	return nil, withOriginOfParams(m.failure(err, run, replay, fn), q.Rollout.Policy)
}

// withOriginOfParams adds the place of a policy's params to the errors of a strategy from the library. A wrong value
// only fails once the strategy uses it, so the error alone points to a file that the user hasn't written.
func withOriginOfParams(err error, p *api.RolloutPolicy) error {
	failure, ok := errors.AsType[*Error](err)
	hasParams := p.GetParamsJson() != "" && p.GetParamsJson() != "{}"
	if !ok || !hasParams || p.GetOrigin() == "" {
		return err
	}
	for i := range failure.Diagnostics {
		if d := &failure.Diagnostics[i]; spec.IsLibrary(d.File) {
			d.Message += "; check the params of rollout() at " + p.Origin // a rollout's reason leaves hints out
		}
	}
	return err
}

// strategyOf returns a policy's strategy, by default the library's rolling.
func strategyOf(p *api.RolloutPolicy) string {
	return cmp.Or(p.GetStrategy(), rollout.Library)
}

// narrow removes the files from the bundle that the strategy doesn't depend on. For a
// strategy of the library, only the library remains, so that one evaluation serves
// all bundles that have it.
func narrow(q rollout.Question, id string) rollout.Question {
	if !spec.IsLibrary(id) {
		return q
	}
	files := map[string][]byte{}
	for _, f := range q.Bundle.GetFiles() {
		if spec.IsLibrary(f.Path) {
			files[f.Path] = f.Content
		}
	}
	q.Bundle, q.ParamsJson = nil, ""
	if len(files) > 0 {
		q.Bundle = newBundle("", files)
	}
	return q
}

// narrow is the function of that name, without hashing the same files again.
func (s *Strategies) narrow(q rollout.Question, id string) rollout.Question {
	if !spec.IsLibrary(id) {
		return q
	}
	last := s.narrowed.Load()
	if last == nil || last.whole != q.Bundle {
		last = &narrowedBundle{q.Bundle, narrow(q, id).Bundle}
		s.narrowed.Store(last)
	}
	q.Bundle, q.ParamsJson = last.library, ""
	return q
}

// argumentsOf returns the arguments of a policy's strategy besides r: its params, or
// the fields of a rollout() without a strategy.
func argumentsOf(p *api.RolloutPolicy) ([]starlark.Tuple, error) {
	var all []starlark.Tuple
	give := func(name string, v starlark.Value) {
		all = append(all, starlark.Tuple{starlark.String(name), v})
	}
	text := func(name, v string) {
		if v != "" {
			give(name, starlark.String(v))
		}
	}
	switch {
	case p.GetParamsJson() != "":
		v, err := builtins.FromJSON([]byte(p.ParamsJson))
		d, ok := v.(*starlark.Dict)
		if err != nil || !ok {
			return nil, fmt.Errorf("its params are not a JSON object: %q", p.ParamsJson)
		}
		for k, x := range d.Entries() {
			name, _ := starlark.AsString(k)
			give(name, x)
		}
	case spec.HasDefaultStrategy(p):
		parallelism, err := builtins.AsParam("int", starlark.String(p.GetParallelism()))
		switch {
		case spec.LetsBatchesGrow(p):
			give("parallelism", starlark.None)
		case p.GetParallelism() == "0": // all at once, as in Docker
			text("parallelism", "100%")
		case err == nil:
			give("parallelism", parallelism)
		default:
			text("parallelism", p.GetParallelism())
		}
		if p.GetDelay() != nil {
			text("delay", builtins.DurationText(p.Delay))
		}
		text("order", p.GetOrder())
		if p.GetMonitor() != nil {
			text("monitor", builtins.DurationText(p.Monitor))
		}
		give("max_failure_ratio", starlark.Float(p.GetMaxFailureRatio()))
		text("on_failure", p.GetOnFailure())
	}
	return all, nil
}

// failure returns why a call of the strategy didn't result in an op.
func (m *strategyModule) failure(err error, run *builtins.Run, replay *builtins.Replay, fn *starlark.Function) error {
	found := m.e.diagnostics(run.Problems, "error")
	if err == nil && len(found) == 0 {
		err = replay.Returned(fn)
	}
	var diverged *builtins.ErrDiverged
	var raised *starlark.EvalError
	switch {
	case errors.As(err, &diverged):
		found = append(found, Diagnostic{Severity: "error", Message: diverged.Explain(rollout.Call)})
	case err != nil && !errors.As(err, &raised):
		found = append(found, at(fn.Position(), err.Error()))
	case errors.Is(err, builtins.ErrReported), errors.Is(err, builtins.ErrTooMany),
		errors.Is(err, builtins.ErrSuspended):
		return newError(m.e.read, found) // the cause is among the problems
	case err != nil:
		found = append(found, m.e.diagnose(err)...)
	}
	return newError(m.e.read, found)
}
