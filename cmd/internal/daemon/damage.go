package daemon

import (
	"context"
	"errors"
	"fmt"
	"time"

	"orch/engine"
	"orch/engine/api"
	"orch/engine/membership"
	"orch/engine/store"
	"orch/internal/wake"
)

// rejoinRetry is the pause between attempts to replace a damaged log. It also limits how often a failing disk makes
// the engine start.
const rejoinRetry = time.Second

// quietAttempts is the number of attempts that may fail without a report, as the others may be electing a leader.
const quietAttempts = 2

// rejoin replaces the engine's damaged log, and returns nil once that is done. Meanwhile the agent keeps running, and
// the host's status has the damage and the way out.
func (d *Daemon) rejoin(ctx context.Context, cfg engine.Config, damage error) error {
	d.log.Error("this host's engine has stopped; its tasks keep running", "error", damage)
	d.setState(api.HostStarting, damage.Error())
	d.noEngine.Set()
	logged := ""
	for attempt := 1; ; attempt++ {
		err := membership.Rejoin(ctx, cfg.Folder, cfg.Wallet, cfg.Logger, damage)
		if err == nil {
			d.setState(api.HostStarting, "its engine is copying the log from the leader")
			wake.Sleep(ctx, rejoinRetry)
			return nil
		}
		if attempt > quietAttempts && ctx.Err() == nil && err.Error() != logged {
			logged = err.Error()
			d.log.Error("cannot replace the damaged log", "error", err)
			err = fmt.Errorf("this host's engine has stopped, and its tasks keep running: %w; %w", damage, err)
			d.setState(api.HostDamaged, err.Error())
			select {
			case d.damaged <- err:
			default: // it holds the first one
			}
		}
		if !wake.Sleep(ctx, rejoinRetry) {
			break
		}
	}
	// Leaving and demotion both delete the log, but a damaged one may still be needed to rescue data.
	if cause := context.Cause(ctx); errors.Is(cause, errLeft) || errors.Is(cause, errDemoted) {
		if _, err := store.SetAside(d.folder.Dir); err != nil {
			d.log.Error("cannot keep the damaged log", "error", err)
		}
	}
	return ctx.Err()
}

// Damaged returns a channel that receives an error if the engine's log is damaged and can't be replaced right away.
func (d *Daemon) Damaged() <-chan error { return d.damaged }
