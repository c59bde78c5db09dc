package simulate

import (
	"errors"
	"time"

	"orch/engine/api"
	"orch/engine/control/scale"
	"orch/engine/spec"
)

// errKilled interrupts the leader after an entry, so that the changes that it hasn't proposed yet are lost. Any commit
// that advances a rollout or a move may return it, and has to pass its error through failOverIfKilled.
var errKilled = errors.New("the leader was killed")

// failoverTime is how long there is no leader.
const failoverTime = 3 * time.Second

// rolloutOp identifies an op by its rollout and its index in the journal.
type rolloutOp struct {
	rollout string
	index   int
}

// decideKill reports whether the leader is killed at an op that a rollout has just begun. Each op kills at most once,
// even if an interrupted rollout drops it from its journal and begins it again.
func (r *playRun) decideKill(before, after *api.Rollout) (kill bool) {
	if r.play.Kill == nil {
		return false
	}
	_, service := spec.SplitServiceID(after.ServiceId)
	for op := len(before.GetJournal()); op < len(after.Journal); op++ {
		key := rolloutOp{after.Id, op}
		if !r.killedAt[key] && r.play.Kill(service, op) {
			r.killedAt[key] = true
			kill = true
		}
	}
	return kill
}

// failOverIfKilled lets another leader take over if err is errKilled, and returns any other error.
func (r *playRun) failOverIfKilled(err error) error {
	if !errors.Is(err, errKilled) {
		return err
	}
	if err := r.world.KillLeader(); err != nil {
		return err
	}
	for _, s := range r.scalers {
		s.readState(r.world)      // for the tasks that serve requests meanwhile
		s.scaler = scale.Scaler{} // its measurements were only in the old leader's memory
	}
	for end := r.world.Now.Add(failoverTime); r.world.Now.Before(end); {
		r.serveRequests(end)
	}
	r.mustSettleAgain = true
	return nil
}
