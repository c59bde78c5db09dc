//go:build linux

package taskcopy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/child"
)

// rootFD is the descriptor with which a helper inherits the root folder of a container: the first extra one.
const rootFD = 3

// Container is what a helper needs to know to enter a container. It then works as root, like `docker cp`.
type Container struct {
	Workdir string
	User    Owner // gets the files
}

// job is a helper's second argument, as JSON.
type job struct {
	Step                   api.TunnelCopy_Step
	Path                   string
	FollowLink, KeepOwners bool
	Container              *Container // nil: it was started in the task, as the task's user
}

// cleanupTimeout is how long a helper may take to remove its temporary files after its input has ended early.
const cleanupTimeout = 10 * time.Second

// Run carries out c.Copy in a helper, which exec runs. in is nil if exec starts it inside the task.
func Run(
	ctx context.Context, c *task.Command, in *Container, exec func(context.Context, *task.Command) (int, error),
) error {
	text, err := json.Marshal(job{c.Copy.Step, c.Copy.Path, c.Copy.FollowLink, c.Copy.KeepOwners, in})
	if err != nil {
		return err
	}
	// When ctx ends during an upload, the helper first only loses its input, so that it can remove its temporary files.
	helperCtx, kill := context.WithCancel(context.WithoutCancel(ctx))
	defer kill()
	defer context.AfterFunc(ctx, func() {
		if c.Stdin == nil {
			kill()
			return
		}
		c.Stdin.Close()
		time.AfterFunc(cleanupTimeout, kill)
	})()
	var stderr task.Tail
	exit, err := exec(helperCtx, &task.Command{
		Argv:  []string{child.Executable(), string(child.TaskCopy), string(text)},
		Stdin: c.Stdin, Stdout: c.Stdout, Stderr: &stderr,
	})
	switch why := strings.TrimSpace(stderr.String()); {
	case err != nil || exit == 0:
		return err
	case why != "":
		return errors.New(why)
	}
	return fmt.Errorf("the copying process has ended with exit code %d", exit)
}

// Main is the main function of child.TaskCopy, a helper that carries out one step where it sees a task's files.
func Main(args []string) error {
	var j job
	if err := json.Unmarshal([]byte(args[0]), &j); err != nil {
		return err
	}
	return j.do(j.input(), os.Stdout)
}

// input returns standard input. During an upload, a signal makes it fail, so that the temporary files are removed.
func (j job) input() io.Reader {
	if j.Step != api.TunnelCopy_STEP_UNPACK {
		return os.Stdin
	}
	r, w := io.Pipe()
	stopped, _ := signal.NotifyContext(context.Background(), unix.SIGTERM, unix.SIGINT, unix.SIGHUP)
	context.AfterFunc(stopped, func() { w.CloseWithError(ErrIncomplete) })
	go func() { // ends with this process
		_, err := io.Copy(w, os.Stdin)
		w.CloseWithError(err)
	}()
	return r
}

func (j job) do(in io.Reader, out io.Writer) error {
	owners := Owners{Keep: j.KeepOwners}
	if c := j.Container; c != nil {
		if err := confine(); err != nil {
			return fmt.Errorf("cannot enter the container: %w", err)
		}
		j.Path = Join(c.Workdir, j.Path)
		owners.All = &c.User
		if j.Step != api.TunnelCopy_STEP_PACK {
			if err := c.User.checkLinks(j.Path); err != nil {
				return err
			}
		}
	}
	switch j.Step {
	case api.TunnelCopy_STEP_STAT:
		target, err := Stat(j.Path)
		if err != nil {
			return err
		}
		return json.NewEncoder(out).Encode(target)
	case api.TunnelCopy_STEP_PACK:
		source, err := Find(j.Path, j.FollowLink)
		if err != nil {
			return err
		}
		_, name := Split(j.Path)
		return source.Pack(out, Dotted(name))
	case api.TunnelCopy_STEP_UNPACK:
		return Extract(in, j.Path, owners)
	}
	return ErrUnknownStep
}

// ErrUnknownStep is the error for a step that a later version has added.
var ErrUnknownStep = errors.New("the agent of the task's node is too old for this copy: upgrade it")

// confine changes this process's root folder to the container's, so that no link leads out of it. The calling goroutine
// also drops all capabilities except those for files. With the others, links in /proc could still lead to the host's
// files.
func confine() error {
	runtime.LockOSThread() // capabilities belong to a thread
	if err := unix.Fchdir(rootFD); err != nil {
		return err
	}
	if err := unix.Chroot("."); err != nil {
		return err
	}
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var held [2]unix.CapUserData
	if err := unix.Capget(&header, &held[0]); err != nil {
		return err
	}
	const onFiles = 1<<unix.CAP_CHOWN | 1<<unix.CAP_DAC_OVERRIDE | 1<<unix.CAP_FOWNER | 1<<unix.CAP_FSETID
	kept := held[0].Permitted & onFiles
	held = [2]unix.CapUserData{{Effective: kept, Permitted: kept}}
	return unix.Capset(&header, &held[0])
}
