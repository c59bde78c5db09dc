package builtins

import (
	"cmp"
	"fmt"

	"go.starlark.net/starlark"

	"orch/engine/api"
)

// ErrDiverged is the error of a strategy that doesn't repeat its journal: its code
// has changed, or it isn't deterministic.
type ErrDiverged struct {
	Op        uint64  // number of the op in the journal
	Requested *api.Op // the op that the strategy asks for now; nil if it returned
	Journaled *api.Op // the op in the journal
	service   string
}

// Error implements error.
func (e *ErrDiverged) Error() string { return fmt.Sprintf("the strategy has diverged at op %d", e.Op) }

// Explain returns the error with both ops, as call writes them, and with what an operator can do.
func (e *ErrDiverged) Explain(call func(*api.Op) string) string {
	where, does := "", "it returns"
	if e.Requested != nil {
		where, does = " ("+e.Requested.Origin+")", "it asks for "+call(e.Requested)
	}
	return fmt.Sprintf("%v%s: %s where the journal has %s; "+
		"a strategy must repeat its earlier steps exactly. "+
		"End the rollout with `orch rollout abort %s`, or restart it with `orch rollout retry %[5]s`",
		e, where, does, call(e.Journaled), e.service)
}

func (p *Replay) diverged(op, journaled *api.Op) error {
	return &ErrDiverged{
		Op: cmp.Or(journaled.Seq, uint64(p.at)), Requested: op, Journaled: journaled, service: p.rollout.ServiceId,
	}
}

// Returned returns the error of a strategy that returned, although each call of
// it must end at an op.
func (p *Replay) Returned(f *starlark.Function) error {
	last := p.journal[len(p.journal)-1].Kind
	switch journaled := p.next(); {
	case journaled != nil:
		return p.diverged(nil, journaled)
	case last == "succeed" || last == "fail":
		return fmt.Errorf("strategy %s already ended with r.%s(): nothing is left to do", f.Name(), last)
	}
	return fmt.Errorf("strategy %s returned without a result: every path must end with r.succeed() or r.fail()",
		f.Name())
}
