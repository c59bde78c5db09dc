package docker

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"orch/agent/task"
)

// startOutput is the output of a command. It holds back what looks like Docker's reason for a command that could not be
// started, which Docker reports as output.
type startOutput struct {
	to    io.Writer
	held  []byte
	begun bool
}

const startFailed = "OCI runtime exec failed: "

// Write implements io.Writer.
func (o *startOutput) Write(p []byte) (int, error) {
	if !o.begun && bytes.HasPrefix(p, []byte(startFailed)) {
		o.begun, o.held = true, bytes.Clone(p)
		return len(p), nil
	}
	o.begun = true
	if err := o.release(); err != nil {
		return 0, err
	}
	return o.to.Write(p)
}

// release writes what was held back: it was output after all.
func (o *startOutput) release() error {
	held := o.held
	o.held = nil
	if held == nil {
		return nil
	}
	_, err := o.to.Write(held)
	return err
}

// notStarted returns the exit code and the error for Docker's reason, such as
//
//	OCI runtime exec failed: exec failed: unable to start container process: exec: "sh": executable file not found in
//	$PATH: unknown
func notStarted(program, reason string) (code int, err error) {
	reason = strings.TrimSuffix(strings.TrimSpace(reason), ": unknown")
	if strings.Contains(reason, "executable file not found") ||
		strings.Contains(reason, fmt.Sprintf("exec: %q: stat ", program)) {
		return task.NotFound, fmt.Errorf("the image has no %s", program)
	}
	reason = strings.TrimPrefix(reason, startFailed)
	if _, cause, ok := strings.Cut(reason, "container process: "); ok {
		reason = cause
	}
	return 126, errors.New(reason) // as in a shell
}
