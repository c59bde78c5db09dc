package simtest

import (
	"cmp"
	"slices"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/simulate"
	"orch/engine/spec"
)

// New returns a world whose strategy is Rolling.
func New() *simulate.World {
	w := simulate.New()
	w.Strategy = Rolling{}
	return w
}

// Rolling is the library's strategy of that name in Go: tests of the engine don't need Starlark
// then, and transcripts must have the same result with either.
type Rolling struct{}

// Next implements rollout.Strategy.
func (Rolling) Next(q rollout.Question) (*api.Op, error) {
	begin, p := q.Journal[0], q.Rollout.Policy
	size, err := spec.BatchSize(p.GetParallelism(), len(begin.Slots))
	if err != nil {
		return nil, err
	}
	order := cmp.Or(p.GetOrder(), "start-first")
	at, failed, why := 1, 0, ""
	onFailure := cmp.Or(p.GetOnFailure(), "rollback")
	allowed := p.GetMaxFailureRatio() * float64(len(begin.Slots))
	roles := slices.Concat(q.Rollout.From.GetTask().GetRoles(), q.Rollout.To.GetTask().GetRoles())
	batches := slices.Collect(slices.Chunk(begin.Slots, max(size, 1)))
	for i := 0; len(batches) > 0; i++ {
		if i > 0 && p.GetDelay().AsDuration() > 0 {
			if at == len(q.Journal) {
				return &api.Op{Kind: api.OpPause, Duration: p.GetDelay()}, nil
			}
			at++
		}
		var batch, holders []string
		if len(roles) > 0 {
			if at == len(q.Journal) {
				return &api.Op{Kind: api.OpHolders}, nil
			}
			holders, at = q.Journal[at].Slots, at+1
		}
		batch, batches = takeBatch(batches, holders)
		if at == len(q.Journal) {
			return &api.Op{Kind: api.OpReplace, Slots: batch, Order: order}, nil
		}
		at++
		if at == len(q.Journal) {
			more := int32(max(int(allowed)-failed, 0))
			return &api.Op{Kind: api.OpWaitHealthy, Slots: batch, Duration: p.GetMonitor(), MaxFailed: more}, nil
		}
		failed += len(q.Journal[at].Failed)
		if !q.Journal[at].Ok && onFailure != "continue" {
			return &api.Op{Kind: api.OpFail, Policy: onFailure, Reason: q.Journal[at].Reason}, nil
		}
		if !q.Journal[at].Ok {
			why = q.Journal[at].Reason
		}
		at++
	}
	if why != "" {
		return &api.Op{Kind: api.OpFail, Policy: api.OnFailureContinue, Reason: why}, nil
	}
	return &api.Op{Kind: api.OpSucceed}, nil
}

// takeBatch returns the next batch and the remaining ones, in which holders stay until the end. Those come one
// by one, in their order.
func takeBatch(batches [][]string, holders []string) (batch []string, rest [][]string) {
	for i := 0; i < len(batches) && len(holders) > 0; i++ {
		var kept []string
		for _, slot := range batches[i] {
			if slices.Contains(holders, slot) {
				kept = append(kept, slot)
			} else {
				batch = append(batch, slot)
			}
		}
		if batches[i] = kept; batch != nil {
			return batch, slices.DeleteFunc(batches, func(b []string) bool { return b == nil })
		}
	}
	for _, slot := range holders {
		for i, b := range batches {
			if at := slices.Index(b, slot); at >= 0 {
				batches[i] = slices.Delete(b, at, at+1)
				return []string{slot}, slices.DeleteFunc(batches, func(b []string) bool { return len(b) == 0 })
			}
		}
	}
	return batches[0], batches[1:]
}
