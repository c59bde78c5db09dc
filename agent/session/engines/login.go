package engines

import (
	"context"
	"errors"
	"slices"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/internal/wake"
)

const (
	// loginTimeout is short, because every pull waits for the answer, even that of a public image.
	loginTimeout = 3 * time.Second
	// The engines are asked loginRounds times, loginPause apart, while they don't know the node's task.
	loginRounds = 4
	loginPause  = 500 * time.Millisecond
)

// RegistryLogin returns the cluster's login for a registry and a stack that this node has a task of, or nil if there is
// none.
func (s *Set) RegistryLogin(ctx context.Context, host, stack string) (*api.RegistryCredential, error) {
	brief := *s
	brief.Timeout = loginTimeout
	var found *api.RegistryCredential
	ask := func(ctx context.Context, c Client) error {
		r, err := c.GetRegistryCredential(ctx,
			connect.NewRequest(&api.GetRegistryCredentialRequest{Host: host, Stack: stack}))
		if err == nil {
			found = r.Msg.Credential
		}
		return err
	}
	// Any engine may respond, including a follower that hasn't yet applied the entry that assigns the task.
	lags := func(f Failure) bool { return connect.CodeOf(f.Err) == connect.CodeFailedPrecondition }
	for round := 1; ; round++ {
		err := brief.Call(ctx, ask)
		failed, haveAllFailed := errors.AsType[Failures](err)
		if !haveAllFailed {
			return found, err // an engine has responded, or ctx has ended
		}
		if failed.All(connect.CodeUnimplemented) {
			return nil, errors.New("the engines are too old to store logins; `orch upgrade` upgrades them")
		}
		mayCatchUp := round < loginRounds && slices.ContainsFunc(failed, lags)
		if !mayCatchUp || !wake.Sleep(ctx, loginPause) {
			return nil, err
		}
	}
}
