package copyjob

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"orch/agent/volume/copier"
)

// streamFD is the file descriptor of a job's stream.
const streamFD = 3

// progressInterval is the shortest pause between a child's reports of progress.
const progressInterval = 100 * time.Millisecond

// Main is the child's side of Run. do must not call progress concurrently.
func Main[Job any](do func(j Job, progress func(copier.Stats)) (copier.Stats, error)) error {
	out := json.NewEncoder(os.Stdout)
	_ = out.Encode(response{}) // This says that it has started. If the agent is gone, the kernel kills it anyway.
	var j Job
	if err := json.NewDecoder(os.Stdin).Decode(&j); err != nil {
		return fmt.Errorf("only the agent starts the copier: %w", err)
	}
	var reported time.Time
	stats, err := do(j, func(s copier.Stats) {
		if time.Since(reported) >= progressInterval {
			reported = time.Now()
			_ = out.Encode(response{Stats: s})
		}
	})
	last := response{Final: true, Stats: stats}
	if err != nil {
		last.Failure = &failure{
			Text: err.Error(), Transient: errors.Is(err, ErrTransient), NoRoom: errors.Is(err, ErrNoRoom),
		}
	}
	return out.Encode(last)
}

// Stream returns the stream of this child process, if its Call has one.
func Stream() (io.ReadWriteCloser, error) {
	f := os.NewFile(streamFD, "stream")
	defer f.Close()
	return net.FileConn(f)
}

// Priorities of all jobs but the last pass. They aren't the lowest ones: on a busy host, a pass would never end.
const (
	niceness = 10
	// ioPriority is the lowest level of the class "best effort", and ioProcessGroup selects a process group; see
	// ioprio_set(2).
	ioPriority     = 2<<13 | 7
	ioProcessGroup = 2
)

// LowerPriority lowers the priorities of this process's group, which is the only way to reach all of its threads at
// once. Where a sandbox forbids that, the job is still worth doing.
func LowerPriority() {
	_ = unix.Setpriority(unix.PRIO_PGRP, 0, niceness)
	_, _, _ = unix.Syscall(unix.SYS_IOPRIO_SET, ioProcessGroup, 0, ioPriority)
}
