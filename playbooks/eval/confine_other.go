//go:build !linux

package eval

import (
	"os"
	"time"
)

// limitMemory limits the memory of this process, a child, and ends it with its parent. macOS has no limit that covers
// Go's heap, and no signal for the death of a parent, so the child watches both itself.
func limitMemory(bytes uint64) error {
	if !raceEnabled {
		go watchMemory(bytes)
	}
	go watchParent(os.Getppid())
	return nil
}

// processorTime is only known on Linux, where engines run.
func processorTime(int) (used time.Duration, known bool) { return 0, false }
