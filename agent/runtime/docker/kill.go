package docker

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
	"golang.org/x/sys/unix"

	"orch/agent/runtime/proctree"
	"orch/agent/task"
	"orch/internal/wake"
)

const (
	// killTimeout is the timeout for killing a command.
	killTimeout = 5 * time.Second
	// execStartTimeout is how long after its creation a command may lack its environment.
	execStartTimeout = time.Second
)

// killExec kills a command and its children, for which Docker has no call. It does so
// from this host if the container's processes are visible here, else from inside the
// container, which requires an image with a shell.
func (r *Runtime) killExec(ctx context.Context, name, exec, mark string) error {
	ctx, cancel := context.WithTimeout(ctx, killTimeout)
	defer cancel()
	info, err := r.docker().ContainerInspect(ctx, name)
	if err != nil && !isNotFound(err) {
		return err
	}
	if isNotFound(err) || !info.State.Running {
		return nil // the command has ended with its container
	}
	if isVisible(info.State.Pid, info.ID) {
		if ended, err := r.killFromHost(ctx, exec, mark); ended || err != nil {
			return err
		}
	}
	return r.killFromInside(ctx, name, mark)
}

// isVisible reports whether a process id of Docker's means the same process here: not if orch itself runs in a
// container, or Docker on another host.
func isVisible(pid int, container string) bool {
	group, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
	return strings.Contains(string(group), container)
}

// signalExec sends a signal to a command's process group, for which Docker has no call, or from inside the container to
// all its processes.
func (r *Runtime) signalExec(ctx context.Context, exec, mark string, signal task.Signal) error {
	info, err := r.startedExec(ctx, exec)
	if err != nil || !info.Running {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, killTimeout)
	defer cancel()
	if info.Pid > 0 && isVisible(info.Pid, info.ContainerID) {
		// An agent that isn't root may not signal the processes of other users.
		if err := unix.Kill(-info.Pid, unix.Signal(signal)); !errors.Is(err, unix.EPERM) {
			return err
		}
	}
	return r.runScript(ctx, info.ContainerID, signalScript, mark, strconv.Itoa(int(signal)))
}

// startedExec returns the state of a command once Docker knows its process, or as it is after killTimeout. Docker
// attaches to a command before it starts it, so even its output may arrive before that.
func (r *Runtime) startedExec(ctx context.Context, exec string) (container.ExecInspect, error) {
	polling, cancel := context.WithTimeout(ctx, killTimeout)
	defer cancel()
	for {
		within, cancel := context.WithTimeout(ctx, killTimeout)
		info, err := r.docker().ContainerExecInspect(within, exec)
		cancel()
		if err != nil || info.Pid > 0 || !wake.Sleep(polling, execPollInterval) {
			return info, err
		}
	}
}

// signalScript sends signal $1 to the processes whose environment contains $0.
//
//go:embed signal.sh
var signalScript string

// killFromHost kills the command's processes on this host. It returns ended = false if
// Docker still reports the command as running but none of its processes is visible
// here, as with runtimes that have a kernel for each container.
func (r *Runtime) killFromHost(ctx context.Context, exec, mark string) (ended bool, err error) {
	again := time.NewTicker(execPollInterval)
	defer again.Stop()
	timeout := time.After(execStartTimeout)
	for {
		if err := proctree.KillMarked(ctx, mark); err != nil {
			return false, err
		}
		info, err := r.docker().ContainerExecInspect(ctx, exec)
		if err != nil && !isNotFound(err) {
			return false, err
		}
		if isNotFound(err) || !info.Running {
			return true, nil
		}
		select {
		case <-again.C: // its process may not have the command's environment yet
		case <-timeout:
			return false, nil
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
}

// killScript kills the processes whose environment contains $0.
//
//go:embed kill.sh
var killScript string

func (r *Runtime) killFromInside(ctx context.Context, name, mark string) error {
	if err := r.runScript(ctx, name, killScript, mark); err != nil {
		return fmt.Errorf(
			"cannot kill it from this host, and the image lacks sh, grep or kill to do it in the container: %w", err)
	}
	return nil
}

// runScript runs a shell script in a container.
func (r *Runtime) runScript(ctx context.Context, name, script string, args ...string) error {
	var out task.Tail
	c := &task.Command{Argv: append([]string{"sh", "-c", script}, args...), Stdout: &out, Stderr: &out}
	_, code, err := r.exec(ctx, name, c, "")
	if err == nil && code != 0 {
		err = errors.New(strings.TrimSpace(out.String()))
	}
	return err
}
