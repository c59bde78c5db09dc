package task

import (
	"fmt"
	"syscall"
)

// exited describes an exit code. By the convention of shells, codes above 128 are
// 128 plus the number of a signal.
func exited(code int) string {
	const maxSignal = 64 // SIGRTMAX on Linux
	if n := code - 128; n > 0 && n <= maxSignal {
		return fmt.Sprintf("exited with code %d (%s)", code, syscall.Signal(n))
	}
	return fmt.Sprintf("exited with code %d", code)
}
