package bootstrap

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"orch/cmd/internal/sshexec"
	"orch/internal/lazyregexp"
	"orch/internal/wake"
)

const (
	// packageLockTimeout is how long to wait for another program that installs packages, as a new server's updates do.
	packageLockTimeout = 20 * time.Minute
	packageLockPause   = 5 * time.Second
)

// aptLock matches apt's refusal to wait for a lock (GetLock in apt-pkg/contrib/fileutl.cc). dnf and yum wait.
var aptLock = lazyregexp.New(`Could not get lock (\S+[^.\s])(?:\. It is held by (process \d+.*))?`)

// installPackages runs a script that calls the host's package manager, once no other program holds that one's locks.
func (h *hostRun) installPackages(ctx context.Context, op, script string) error {
	lastNotice := ""
	began := time.Now()
	for {
		_, err := h.shell.Output(ctx, script, nil, h.Facts.Packages)
		lock := aptLock.FindStringSubmatch(sshexec.Stderr(err))
		if lock == nil {
			return err
		}
		file := lock[1]
		holder := cmp.Or(lock[2], "another process")
		if time.Since(began) >= packageLockTimeout {
			return fmt.Errorf("%s still holds %s after %s: let it finish, and run this again",
				holder, file, packageLockTimeout)
		}
		if text := fmt.Sprintf("waiting for %s, which holds %s", holder, file); text != lastNotice {
			h.say(Event{Host: h.Name, Op: op, State: EventStarted, Text: text})
			lastNotice = text
		}
		if !wake.Sleep(ctx, packageLockPause) {
			return ctx.Err()
		}
	}
}
