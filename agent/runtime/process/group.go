package process

import (
	"context"

	"golang.org/x/sys/unix"

	"orch/agent/runtime/proctree"
)

// stopGroup sends the stop signal to the command's process group, and waits until that has ended or the grace period is
// over. The command alone says nothing, because the shell of a start script exits at once.
func (l *launch) stopGroup(ctx context.Context, command int) (isStillRunning bool) {
	sig := unix.Signal(l.StopSignal)
	_ = unix.Kill(-command, sig)
	ctx, cancel := context.WithTimeout(ctx, l.Grace)
	defer cancel()
	isStopping := func(pid int, s proctree.Stat) bool {
		if pid == command {
			return true
		}
		// Shells make their background jobs ignore these two signals, so those would always use up the grace period.
		isBackground := (sig == unix.SIGINT || sig == unix.SIGQUIT) && s.Ignored&(1<<(sig-1)) != 0
		return s.Group == command && !isBackground
	}
	_ = pollUntil(ctx, func() bool {
		pid := proctree.Find(isStopping)
		if pid == 0 {
			return true
		}
		// Waiting for one process at a time saves scanning /proc over and over. It fails after the grace period.
		return processOf(pid).await(ctx) != nil
	})
	return ctx.Err() != nil && proctree.Find(isStopping) != 0
}
