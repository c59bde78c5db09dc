package process

import (
	"fmt"
	"os"
)

// orch's unit tells the kernel to spare the agent when memory runs out. Tasks must not inherit that: the kernel would
// kill other programs, such as a database in a container, for the memory that they take.

func oomScorePath(pid int) string { return fmt.Sprintf("/proc/%d/oom_score_adj", pid) }

// resetOOMScore gives a process the default score. Raising the score is always allowed, so this fails only if the
// process has ended, or has a score above 0 that it may not lower.
func resetOOMScore(pid int) { _ = os.WriteFile(oomScorePath(pid), []byte("0"), 0) }

// withDefaultOOMScore runs start while this process has the default score, so that its children have it from their
// first instruction. That is only safe in a shim, which starts nothing else meanwhile.
func withDefaultOOMScore(start func()) {
	self := os.Getpid()
	if own, err := os.ReadFile(oomScorePath(self)); err == nil {
		resetOOMScore(self)
		defer func() { _ = os.WriteFile(oomScorePath(self), own, 0) }() // if not, the shim is like any other process
	}
	start()
}
