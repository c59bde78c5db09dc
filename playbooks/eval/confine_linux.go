package eval

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// limitMemory limits the memory of this process. RLIMIT_DATA counts private
// writable memory, such as Go's heap; RLIMIT_AS would also count the address space
// that Go reserves, and prevent it from starting.
func limitMemory(bytes uint64) error {
	if raceEnabled {
		return nil // the race detector's shadow memory is far larger
	}
	limit := syscall.Rlimit{Cur: bytes, Max: bytes}
	if err := syscall.Setrlimit(syscall.RLIMIT_DATA, &limit); err != nil {
		return err
	}
	if err := syscall.Getrlimit(syscall.RLIMIT_DATA, &limit); err != nil || limit.Cur != bytes {
		go watchMemory(bytes) // qemu-user accepts the limit and ignores it
	}
	return nil
}

// processorTime returns how long all threads of a process have computed so far.
func processorTime(pid int) (used time.Duration, known bool) {
	var t unix.Timespec
	err := unix.ClockGettime(int32(^pid<<3|2), &t) // the clock that clock_getcpuclockid(3) returns
	return time.Duration(t.Nano()), err == nil
}
