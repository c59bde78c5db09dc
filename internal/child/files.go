package child

import (
	"os"
	"strconv"
	"syscall"
)

// CloseOnExec keeps files that this process has inherited from the processes that it starts. Otherwise the lock of a
// `flock FILE orch run -d` would last as long as a task.
func CloseOnExec() {
	entries, _ := os.ReadDir("/proc/self/fd") // a system without /proc runs no tasks
	for _, e := range entries {
		if fd, err := strconv.Atoi(e.Name()); err == nil && fd > 2 {
			syscall.CloseOnExec(fd)
		}
	}
}
