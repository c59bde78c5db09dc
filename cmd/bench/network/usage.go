package network

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

// usage returns the resident memory in bytes and the CPU time of a process and its children: nginx has some.
func usage(pid int) (resident float64, cpu time.Duration, err error) {
	children, err := os.ReadFile(fmt.Sprintf("/proc/%[1]d/task/%[1]d/children", pid))
	if err != nil {
		return 0, 0, err
	}
	for _, id := range append(strings.Fields(string(children)), strconv.Itoa(pid)) {
		// The names of the programs measured here have no spaces.
		stat, statErr := os.ReadFile("/proc/" + id + "/stat")
		statm, statmErr := os.ReadFile("/proc/" + id + "/statm")
		if err := errors.Join(statErr, statmErr); err != nil {
			return 0, 0, err
		}
		resident += float64(field(statm, 1) * os.Getpagesize())
		cpu += time.Duration(field(stat, 13)+field(stat, 14)) * tick // in user mode, in the kernel
	}
	return resident, cpu, nil
}

// tick is the unit of CPU times in /proc (USER_HZ).
const tick = 10 * time.Millisecond

// field returns a number in a file of /proc.
func field(text []byte, index int) int {
	n, _ := strconv.Atoi(string(bytes.Fields(text)[index])) // the kernel writes a number there
	return n
}
