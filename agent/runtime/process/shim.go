package process

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"strings"

	"golang.org/x/sys/unix"

	"orch/agent/runtime/proctree"
	"orch/internal/child"
)

// ShimMain is the main function of child.Shim, whose argument is the task's folder.
func ShimMain(args []string) error {
	if len(args) == 2 && args[0] == isolateArg {
		isolateMain(args[1])
	}
	return child.Detach(args, func(args []string, up func() bool) error {
		// Each task has a shim, so its memory matters more than its speed.
		debug.SetGCPercent(20)
		debug.SetMemoryLimit(16 << 20)
		return shim(args[0], up)
	})
}

// errSupervised means that the task has another shim, for example one that was started
// just before its agent was killed.
var errSupervised = errors.New("the task has a supervisor already")

// mark returns the entry of the task's environment that identifies its processes.
func (l *launch) mark() string {
	for _, e := range l.Env {
		if strings.HasPrefix(e, l.markVariable()+"=") {
			return e
		}
	}
	return "ORCH_TASK=none"
}

// shim runs the task in the folder dir to its end. It calls up once the command is
// running; if it fails before that, no process is left.
func shim(dir string, up func() bool) error {
	lock, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		return errSupervised
	}
	defer lock.Close()
	if load(dir, exitFile, &ending{}) == nil {
		return errors.New("the task has ended already")
	}
	var l launch
	if err := load(dir, launchFile, &l); err != nil {
		return err
	}
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("cannot become the reaper of the task: %w", err)
	}
	signals := make(chan os.Signal, 16)
	signal.Notify(signals, unix.SIGCHLD, unix.SIGTERM)
	if load(dir, stateFile, &state{}) == nil {
		// An earlier shim was killed while it was starting the command.
		if err := proctree.Kill(context.Background(), func() []int { return proctree.Marked(l.mark()) }); err != nil {
			return err
		}
	}
	// The state is saved before the command starts, and again with its process id. If this shim is killed in between,
	// the file tells the next one to look for the command, which would otherwise run twice.
	st := state{Shim: processOf(os.Getpid())}
	if err := save(dir, stateFile, st); err != nil {
		return err
	}
	s := supervisor{dir: dir, launch: &l, signals: signals}
	if s.cgroup, err = s.createCgroup(); err != nil {
		return err
	}
	if err := s.start(&st); err != nil {
		_ = proctree.Kill(context.Background(), s.procs)
		l.Cgroup.remove()
		return err
	}
	up()
	return s.end(s.supervise())
}

// launchShim starts a shim for dir and returns once the command runs.
func launchShim(ctx context.Context, dir string) error {
	err := child.StartDetached(ctx, child.Shim, []string{dir}, "GOMAXPROCS=1")
	if err != nil && err.Error() == errSupervised.Error() { // only its text arrives from the other process
		return errSupervised
	}
	return err
}
