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

// Next implements rollout.Strategy. Like a strategy in Starlark, it starts from the top each time, takes the results of
// past ops from the journal, and returns the first op that the journal lacks.
//
// Each batch has up to four ops, in this order: pause, look up the holders of roles, replace, and wait until healthy.
// Each call of past.take stands for one of them, and nil means that it is the next op to run.
func (Rolling) Next(q rollout.Question) (*api.Op, error) {
	policy := q.Rollout.Policy
	slots := q.Journal[0].Slots // the first op is "begin"
	past := journal(q.Journal[1:])
	size, err := spec.BatchSize(policy.GetParallelism(), len(slots))
	if err != nil {
		return nil, err
	}
	order := cmp.Or(policy.GetOrder(), api.OrderStartFirst)
	onFailure := cmp.Or(policy.GetOnFailure(), api.OnFailureRollback)
	hasRoles := len(q.Rollout.From.GetTask().GetRoles()) > 0 || len(q.Rollout.To.GetTask().GetRoles()) > 0

	failuresLeft := int(policy.GetMaxFailureRatio() * float64(len(slots)))
	lastFailure := ""
	batches := slices.Collect(slices.Chunk(slots, max(size, 1)))
	for i := 0; len(batches) > 0; i++ {
		if i > 0 && policy.GetDelay().AsDuration() > 0 {
			if past.take() == nil {
				return &api.Op{Kind: api.OpPause, Duration: policy.GetDelay()}, nil
			}
		}
		var batch, holders []string
		if hasRoles {
			found := past.take()
			if found == nil {
				return &api.Op{Kind: api.OpHolders}, nil
			}
			holders = found.Slots
		}
		batch, batches = takeBatch(batches, holders)
		if past.take() == nil {
			return &api.Op{Kind: api.OpReplace, Slots: batch, Order: order}, nil
		}
		health := past.take()
		if health == nil {
			return &api.Op{
				Kind: api.OpWaitHealthy, Slots: batch, Duration: policy.GetMonitor(), MaxFailed: int32(failuresLeft),
			}, nil
		}
		failuresLeft = max(failuresLeft-len(health.Failed), 0)
		if health.Ok {
			continue
		}
		if onFailure != api.OnFailureContinue {
			return &api.Op{Kind: api.OpFail, Policy: onFailure, Reason: health.Reason}, nil
		}
		lastFailure = health.Reason
	}
	if lastFailure != "" { // as in the library, a failed wait is recognized by its reason
		return &api.Op{Kind: api.OpFail, Policy: api.OnFailureContinue, Reason: lastFailure}, nil
	}
	return &api.Op{Kind: api.OpSucceed}, nil
}

// journal has the finished ops that Next has yet to pass.
type journal []*api.Op

// take removes and returns the oldest op, or nil if none is left.
func (j *journal) take() *api.Op {
	if len(*j) == 0 {
		return nil
	}
	op := (*j)[0]
	*j = (*j)[1:]
	return op
}

// takeBatch returns the next batch and the remaining ones. The slots that hold a role, such as a database's primary,
// stay until the end, and then come one by one, in the order of holders.
func takeBatch(batches [][]string, holders []string) (batch []string, rest [][]string) {
	if len(holders) == 0 {
		return batches[0], batches[1:]
	}
	for _, b := range batches {
		if others := without(b, holders); len(others) > 0 {
			return others, removeSlots(batches, others)
		}
	}
	left := slices.Concat(batches...) // all of them are holders
	first := slices.IndexFunc(holders, func(slot string) bool { return slices.Contains(left, slot) })
	batch = []string{holders[first]}
	return batch, removeSlots(batches, batch)
}

// removeSlots returns the batches without some slots, and without those batches that become empty.
func removeSlots(batches [][]string, slots []string) (rest [][]string) {
	for _, b := range batches {
		if left := without(b, slots); len(left) > 0 {
			rest = append(rest, left)
		}
	}
	return rest
}

func without(slots, excluded []string) []string {
	return slices.DeleteFunc(slices.Clone(slots), func(slot string) bool { return slices.Contains(excluded, slot) })
}
