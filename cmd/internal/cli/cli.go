// Package cli has what all commands share: arguments, confirmations, output and exit codes.
package cli

import (
	"context"
	"time"

	"orch/cmd/internal/version"
	"orch/internal/wake"
)

// Version is the version of this program, with its commit.
var Version = version.Current().String()

// WaitUntil calls done at each interval until it returns true. It returns an error if ctx ends first.
func WaitUntil(ctx context.Context, interval time.Duration, done func() bool) error {
	for !done() {
		if !wake.Sleep(ctx, interval) {
			return ctx.Err()
		}
	}
	return nil
}
