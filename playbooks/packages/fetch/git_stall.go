package fetch

import (
	"context"
	"fmt"
	"os"
	"time"

	"orch/internal/wake"
)

// gitStallTimeout is how long git may run without receiving data. It only has such a limit of its own for HTTP.
const gitStallTimeout = 5 * time.Minute

var errGitStalled = fmt.Errorf("git received nothing for %s: try again later, or set a mirror with --mirror",
	gitStallTimeout)

// awaitStall returns true once a file, which may be missing, hasn't grown for gitStallTimeout, or false when ctx ends.
func awaitStall(ctx context.Context, file string) bool {
	var size int64
	for grown := time.Now(); time.Since(grown) < gitStallTimeout; {
		if !wake.Sleep(ctx, time.Second) {
			return false
		}
		if info, err := os.Stat(file); err == nil && info.Size() > size {
			size, grown = info.Size(), time.Now()
		}
	}
	return true
}
