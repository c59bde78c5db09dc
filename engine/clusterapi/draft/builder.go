package draft

import (
	"context"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/security/seal"
	"orch/engine/state"
)

// Builder makes drafts. Rotate, Scale, RemoveService and the rollbacks need only View and Key.
type Builder struct {
	View      func() state.View
	Key       seal.Key
	Watch     func() Watcher
	Evaluator Evaluator
	Strategy  rollout.Strategy
	Nodes     Nodes
	// Admit refuses a valid spec that the caller in ctx may not deploy, before any node or secret is involved. It
	// returns the holder that the caller is confined to, if any. nil: all are admitted.
	Admit func(ctx context.Context, v state.View, next *api.StackSpec) (holder string, err error)
	// MayFindNetwork reports whether the caller in ctx may join another stack's network by its name under Compose. nil:
	// all may.
	MayFindNetwork func(ctx context.Context, v state.View, n *api.Network) bool
	// RollbackSecrets says which secrets its rollbacks take back; default: AutomaticSecrets.
	RollbackSecrets SecretScope
}

// Nodes sends queries to nodes.
type Nodes interface {
	Ask(ctx context.Context, node string, query *api.Ask) (*api.Answer, error)
	// AwaitConnected waits until a node is connected, and reports whether it is before ctx ends.
	AwaitConnected(ctx context.Context, node string) bool
}

// Watcher reports changes of the state.
type Watcher interface {
	Wake() <-chan struct{}
	Take() (changes []state.Change, all bool)
	Stop()
}

// Mistake is an error in a playbook, as opposed to a failure of the engine.
type Mistake interface {
	error
	Mistake()
}

// Evaluator turns a bundle into a spec and its warnings, in another process. An error that is not a Mistake is this
// engine's: another engine may succeed.
type Evaluator interface {
	Evaluate(ctx context.Context, b *api.Bundle, paramsJSON string) (*api.StackSpec, []string, error)
}
