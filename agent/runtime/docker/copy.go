package docker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"sync"

	"github.com/docker/docker/api/types/container"

	"orch/agent/task"
	"orch/agent/tunnel/taskcopy"
	"orch/engine/api"
)

// copy carries out c.Copy without any program of the image: from this host if it can, else through Docker's API.
func (r *Runtime) copy(ctx context.Context, id string, c *task.Command) (int, error) {
	info, err := r.docker().ContainerInspect(ctx, containerName(r.cfg.Cluster, id))
	if isNotFound(err) {
		return -1, errNotRunning
	}
	if err != nil {
		return -1, r.plain(err)
	}
	if !info.State.Running {
		return -1, errNotRunning
	}
	daemon, err := r.traits(ctx, traitsMaxAge)
	if err != nil {
		return -1, err
	}
	in := &taskcopy.Container{Workdir: cmp.Or(info.Config.WorkingDir, "/")}
	if c.Copy.Step != api.TunnelCopy_STEP_PACK {
		if in.User.UID, in.User.GID, err = r.resolveUser(ctx, info.ID, info.Config.User); err != nil {
			return -1, r.plain(err)
		}
	}
	if root := openRoot(info, daemon); root != nil {
		defer root.Close()
		return 0, taskcopy.Run(ctx, c, in, func(ctx context.Context, c *task.Command) (int, error) {
			return runHelper(ctx, c, root)
		})
	}
	return archiveAPI{r, info}.do(ctx, id, *c, in)
}

// sharedKernel lists the runtimes whose containers are processes of this host's kernel.
var sharedKernel = []string{"", "runc", "crun", "io.containerd.runc.v2"}

// openRoot opens a container's root folder, with its mounts. It returns nil if this agent can't work in there.
func openRoot(info container.InspectResponse, daemon traits) *os.File {
	if os.Geteuid() != 0 || daemon.remapped || !slices.Contains(sharedKernel, info.HostConfig.Runtime) {
		return nil
	}
	root, err := os.Open(fmt.Sprintf("/proc/%d/root", info.State.Pid))
	if err != nil {
		return nil
	}
	if !isVisible(info.State.Pid, info.ID) { // checked afterwards, as the id may have passed to another process
		root.Close()
		return nil
	}
	return root
}

// runHelper runs a helper of package taskcopy on this host, and passes it a container's root folder.
func runHelper(ctx context.Context, c *task.Command, root *os.File) (int, error) {
	cmd := exec.CommandContext(ctx, c.Argv[0], c.Argv[1:]...)
	cmd.Stdout = c.Stdout
	cmd.Stderr = c.Stderr
	cmd.ExtraFiles = []*os.File{root}
	cmd.Env = []string{} // with nil, it would inherit the agent's environment
	input, err := cmd.StdinPipe()
	if err != nil {
		return -1, err
	}
	if err := cmd.Start(); err != nil {
		return -1, err
	}
	if c.Stdin != nil {
		var feeding sync.WaitGroup
		defer feeding.Wait()
		defer c.Stdin.Close()
		feeding.Go(func() {
			_, _ = io.Copy(input, c.Stdin) // the helper notices if a part is missing
			input.Close()
		})
	} else {
		input.Close()
	}
	err = cmd.Wait()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() {
		return exit.ExitCode(), nil
	}
	return 0, err
}
