package testhosts

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"strings"
	"time"
)

// run runs a command. The error of a failed one contains its output.
func run(cmd *exec.Cmd) error {
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(cmd.Args, " "), err, bytes.TrimSpace(out))
	}
	return nil
}

// Output runs a command and returns its standard output, trimmed. The error of a failed one has its standard error.
func Output(cmd *exec.Cmd) (string, error) {
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	cmd.WaitDelay = 2 * time.Second
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("%s: %w: %s", strings.Join(cmd.Args, " "), err, strings.TrimSpace(errs.String()))
	}
	return strings.TrimSpace(out.String()), nil
}

// DockerCommand returns a command of this machine's Docker client that acts on the host's daemon.
func (h *Host) DockerCommand(ctx context.Context, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, "docker", append([]string{"-H", "unix://" + h.Docker}, args...)...)
}

// RunDocker returns the Output of a DockerCommand.
func (h *Host) RunDocker(ctx context.Context, args ...string) (string, error) {
	return Output(h.DockerCommand(ctx, args...))
}
