package proctree

import (
	"time"

	"golang.org/x/sys/unix"
)

// Booted returns when this host booted, or the zero time if that is unknown.
func Booted() time.Time {
	var up unix.Timespec
	if unix.ClockGettime(unix.CLOCK_BOOTTIME, &up) != nil {
		return time.Time{}
	}
	return time.Now().Add(-time.Duration(up.Nano()))
}
