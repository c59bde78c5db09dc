package process

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"orch/agent/logs/logfile"
	"orch/agent/runtime/proctree"
	"orch/agent/runtime/taskfiles"
	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/diskspace"
	"orch/internal/locks"
)

// Config is the configuration of a Runtime.
type Config struct {
	Cluster    string       // id of the cluster
	Dir        string       // for tasks, logs and volumes; created if missing
	SecretsDir string       // on tmpfs; empty: /run/orch/CLUSTER, else under /dev/shm
	Logger     *slog.Logger // nil: slog.Default()
}

// Runtime implements worker.Runtime with processes of this host.
type Runtime struct {
	cfg   Config
	files *taskfiles.Dir
	busy  locks.Set // by task; serializes Prepare, Start, Stop and Remove
	// parents is held while the folders above a volume are created or removed.
	parents sync.Mutex

	roomForVolumes diskspace.Gauge
}

// New returns a Runtime. It fails if Dir can't be created or SecretsDir is not on
// tmpfs.
func New(cfg Config) (*Runtime, error) {
	files, err := taskfiles.Open(cfg.SecretsDir, cfg.Cluster)
	if err != nil {
		return nil, err
	}
	if cfg.Dir, err = filepath.Abs(cfg.Dir); err != nil {
		return nil, err
	}
	// 0711: a task's own user must reach its working folder.
	if err := os.MkdirAll(filepath.Join(cfg.Dir, "tasks"), 0o711); err != nil {
		return nil, fmt.Errorf("cannot create the folder for tasks: %w", err)
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	return &Runtime{cfg: cfg, files: files}, nil
}

// Name returns "process".
func (r *Runtime) Name() string { return api.RuntimeProcess }

// Facts returns the kernel's release as the version. The runtime is usable unless its disk takes no writes.
func (r *Runtime) Facts(ctx context.Context) *api.RuntimeFacts {
	var u unix.Utsname
	_ = unix.Uname(&u)
	f := &api.RuntimeFacts{Name: api.RuntimeProcess, Version: "linux " + unix.ByteSliceToString(u.Release[:])}
	if disk, err := diskspace.Of(r.cfg.Dir); err == nil {
		f.RoomForVolumes = new(r.roomForVolumes.Read(disk.Free))
		if disk.IsNearlyFull() {
			f.FullFolders = []string{r.cfg.Dir}
		}
	}
	if err := diskspace.Unwritable(ctx, r.cfg.Dir); err != nil {
		f.Error, f.Unwritable = err.Error(), true
	}
	return f
}

// CheckRoom returns an error if the disk of the tasks' folders is full.
func (r *Runtime) CheckRoom() error {
	disk, err := diskspace.Of(r.cfg.Dir)
	if err != nil {
		return nil // like a remote Docker's disk, one that can't be measured isn't known to be full
	}
	return disk.CheckRoom(r.cfg.Dir, api.FullDiskBytes)
}

// dir returns the folder of a task.
func (r *Runtime) dir(id string) string {
	return filepath.Join(r.cfg.Dir, "tasks", taskfiles.FolderName(id))
}

// Prepare creates the task's folder, volumes and files.
func (r *Runtime) Prepare(ctx context.Context, t *task.Task, _ func(string)) error {
	unlock, err := r.busy.Lock(ctx, t.ID)
	if err != nil {
		return err
	}
	defer unlock()
	return r.prepare(t)
}

func (r *Runtime) prepare(t *task.Task) error {
	dir := r.dir(t.ID)
	if load(dir, launchFile, &launch{}) == nil {
		return nil
	}
	if err := r.createTaskFolder(t, dir); err != nil {
		return fmt.Errorf("cannot prepare task %q: %w", t.ID, err)
	}
	return nil
}

// createTaskFolder creates all that a shim needs. The launch file comes last, as it marks the task as prepared.
func (r *Runtime) createTaskFolder(t *task.Task, dir string) error {
	if err := check(t.Spec); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Join(dir, "mnt"), 0o711); err != nil {
		return err
	}
	l, err := r.plan(t, dir)
	if err != nil {
		return err
	}
	return save(dir, launchFile, l)
}

// Start starts the task's shim and returns once the command is running.
func (r *Runtime) Start(ctx context.Context, t *task.Task) (task.Observed, error) {
	unlock, err := r.busy.Lock(ctx, t.ID)
	if err != nil {
		return task.Observed{}, err
	}
	defer unlock()
	dir := r.dir(t.ID)
	if o := r.observe(t.ID); o.Phase == task.Running || o.Phase == task.Exited {
		return o, nil // a task is only started once
	}
	err = r.start(ctx, t, dir)
	o := r.observe(t.ID)
	// The shim is detached, so it may have started the command although the wait for it has failed.
	if err != nil && o.Phase != task.Running {
		return o, fmt.Errorf("cannot start task %q: %w", t.ID, err)
	}
	return o, nil
}

func (r *Runtime) start(ctx context.Context, t *task.Task, dir string) error {
	if err := r.prepare(t); err != nil {
		return err
	}
	if err := r.ensureVolumes(t); err != nil {
		return err
	}
	err := launchShim(ctx, dir)
	if errors.Is(err, errSupervised) { // the other shim is about to start the command
		return pollUntil(ctx, func() bool { return r.observe(t.ID).Phase != task.Created })
	}
	return err
}

// shimExitTimeout is how long a shim may take after the grace period to kill its task and record the result.
const shimExitTimeout = 5 * time.Second

// Stop makes the shim stop the task. If the shim was killed or hangs, Stop kills the
// task's processes itself.
func (r *Runtime) Stop(ctx context.Context, t *task.Task) error {
	unlock, err := r.busy.Lock(ctx, t.ID)
	if err != nil {
		return err
	}
	defer unlock()
	dir := r.dir(t.ID)
	var l launch
	var st state
	if load(dir, launchFile, &l) != nil || load(dir, stateFile, &st) != nil {
		return nil
	}
	fail := func(err error) error { return fmt.Errorf("cannot stop task %q: %w", t.ID, err) }
	if _, err := r.Thaw(ctx, t.ID); err != nil { // a frozen task couldn't handle its stop signal
		return fail(err)
	}
	stopping, cancel := context.WithTimeout(ctx, l.Grace+shimExitTimeout)
	defer cancel()
	if st.Shim.isAlive() {
		if err := st.Shim.signal(unix.SIGTERM); err != nil {
			return fail(err)
		}
		_ = st.Shim.await(stopping)
	} else if st.Child.isAlive() {
		l.stopGroup(ctx, st.Child.PID)
	}
	if ctx.Err() != nil {
		return fail(ctx.Err())
	}
	if err := r.clear(ctx, &l, st); err != nil {
		return fail(err)
	}
	return nil
}

// Started returns when the host booted.
func (r *Runtime) Started(context.Context) (time.Time, error) { return proctree.Booted(), nil }

// Rewrite implements worker.Runtime.
func (r *Runtime) Rewrite(id string, files []*api.TaskFile) error { return r.files.Rewrite(id, files) }

// Signal sends a signal to the task's command, but not to its children.
func (r *Runtime) Signal(_ context.Context, id, signal string) error {
	var st state
	number, err := parseSignal(signal)
	if err = errors.Join(err, load(r.dir(id), stateFile, &st)); err == nil {
		err = st.Child.signal(number)
	}
	if err != nil {
		return fmt.Errorf("cannot send %s to task %q: %w", signal, id, err)
	}
	return nil
}

// clear kills all processes of a task, the shim first, and removes its cgroup.
func (r *Runtime) clear(ctx context.Context, l *launch, st state) error {
	_ = st.Shim.signal(unix.SIGKILL)
	_, _ = r.Thaw(ctx, l.TaskID) // with cgroups version 1, even SIGKILL waits for that
	err := proctree.Kill(ctx, func() []int { return r.procs(l, st) })
	l.Cgroup.remove()
	return err
}

// procs returns the live processes of a task and of the commands in it, without its shim.
func (r *Runtime) procs(l *launch, st state) []int {
	all := append(l.Cgroup.procs(), proctree.Marked(l.markVariable()+"="+r.mark(l.TaskID))...)
	if st.Child.isAlive() {
		all = append(all, st.Child.PID)
	}
	roots := slices.Clone(all)
	if st.Shim.isAlive() { // it adopts orphans
		roots = append(roots, st.Shim.PID)
	}
	all = append(all, proctree.Descendants(roots...)...)
	slices.Sort(all)
	return slices.Compact(all)
}

// Remove also kills the task's processes if there are any.
func (r *Runtime) Remove(ctx context.Context, id string) error {
	unlock, err := r.busy.Lock(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	dir := r.dir(id)
	var l launch
	if load(dir, launchFile, &l) == nil {
		var st state
		_ = load(dir, stateFile, &st)
		if err := r.clear(ctx, &l, st); err != nil {
			return fmt.Errorf("cannot remove task %q: %w", id, err)
		}
		for _, link := range l.Links {
			_ = os.Remove(link)
		}
	}
	if err := errors.Join(r.files.Remove(id), os.RemoveAll(dir)); err != nil {
		return fmt.Errorf("cannot remove task %q: %w", id, err)
	}
	return nil
}

// Logs reads the task's log files.
func (r *Runtime) Logs(ctx context.Context, id string, opt task.LogOptions, emit func(task.Line) error) error {
	log := logfile.Reader{
		Path: logPath(r.dir(id)), LogOptions: opt, Parse: (&parser{maxLine: opt.MaxLine}).entry,
		Growing: func() bool { return r.observe(id).Phase == task.Running },
	}
	err := log.Read(ctx, emit)
	if errors.As(err, new(*fs.PathError)) {
		return fmt.Errorf("cannot read the log of task %q: %w", id, err)
	}
	return err
}
