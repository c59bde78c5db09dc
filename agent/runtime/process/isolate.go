package process

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/child"
)

// isolation keeps a scratch task away from the service that it is a copy of, which may run on the same host with the
// same command. The task has only a loopback interface, sees none of the host's Unix sockets, and can't change the
// host's files. That prevents accidents; it is no sandbox for hostile programs.
type isolation struct {
	Writable []string // the task's own folders and files
}

// newIsolation returns the isolation of a task with folders of its own, whose files are at paths.
func newIsolation(t *task.Task, own, paths []string) *isolation {
	all := slices.Clone(own)
	for _, claim := range t.Claims {
		all = append(all, claim.Folder)
	}
	for _, m := range t.Spec.Mounts {
		if m.Type == api.MountBind && !m.ReadOnly { // agent/backup/scratch has replaced its source
			all = append(all, m.Source)
		}
	}
	for i, f := range t.Files {
		if f.Writable {
			all = append(all, paths[i])
		}
	}
	slices.Sort(all)
	return &isolation{Writable: slices.Compact(all)}
}

// enter isolates the calling thread, which must have a mount namespace of its own.
func (i *isolation) enter(m *mounter) error {
	// The kernel lists sockets by network namespace, so this must happen before the thread leaves the host's.
	folders, err := socketFolders()
	if err != nil {
		return err
	}
	if err := enterEmptyNetwork(); err != nil {
		return fmt.Errorf("cannot create a network namespace: %w", err)
	}
	err = unix.MountSetattr(unix.AT_FDCWD, "/", unix.AT_RECURSIVE, &unix.MountAttr{Attr_set: unix.MOUNT_ATTR_RDONLY})
	if err != nil {
		return fmt.Errorf("cannot make the host's files read-only, which needs Linux 5.12: %w", err)
	}
	for _, folder := range folders {
		if err := m.mirror(folder, isSocketOrLock); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("cannot hide the sockets in %q: %w", folder, err)
		}
	}
	for _, path := range append(i.Writable, "/proc") {
		err := unix.Mount(path, path, "", unix.MS_BIND|unix.MS_REC, "")
		if err == nil {
			err = unix.MountSetattr(unix.AT_FDCWD, path, 0, &unix.MountAttr{Attr_clr: unix.MOUNT_ATTR_RDONLY})
		}
		if err != nil {
			return fmt.Errorf("cannot make %q writable: %w", path, err)
		}
	}
	return nil
}

// enterEmptyNetwork moves the calling thread into a new network namespace, and brings its loopback interface up.
func enterEmptyNetwork() error {
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		return err
	}
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	lo, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	lo.SetUint16(unix.IFF_UP)
	return unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, lo)
}

// socketFolders returns the folders that have Unix sockets, and those where servers usually create theirs, with parents
// first. It leaves out those that this user may not list.
func socketFolders() (all []string, err error) {
	table, err := os.ReadFile("/proc/thread-self/net/unix")
	if err != nil {
		return nil, fmt.Errorf("cannot list the host's sockets: %w", err)
	}
	found, _ := filepath.Glob("/run/*") // the pattern is valid
	found = append(found, "/run", "/tmp", "/var/tmp", "/dev/shm")
	for line := range strings.Lines(string(table)) {
		if _, path, ok := strings.Cut(strings.TrimSuffix(line, "\n"), " /"); ok {
			found = append(found, filepath.Dir("/"+path))
		}
	}
	slices.Sort(found)
	for _, folder := range slices.Compact(found) {
		real, err := filepath.EvalSymlinks(folder)
		if err != nil || strings.HasPrefix(real, "/proc/") {
			continue
		}
		isReadableFolder := unix.Access(real+"/.", unix.R_OK) == nil // with "/.", this fails for a file
		if isReadableFolder {
			all = append(all, real)
		}
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}

// isSocketOrLock reports whether an entry is a socket, or a file with which a server keeps a second one from starting.
func isSocketOrLock(e os.DirEntry) bool {
	if e.Type()&fs.ModeSocket != 0 {
		return true
	}
	extension := filepath.Ext(e.Name())
	return e.Type().IsRegular() && (extension == ".lock" || extension == ".pid")
}

// isolateArg is the second argument of a shim that isolates itself and then becomes the task's command. Without root,
// that takes a user namespace, which only a new process can get.
const isolateArg = "isolate"

// spawnUnprivileged is spawn for an isolated task without root. dir is the task's folder.
func spawnUnprivileged(dir string, files []uintptr, attr *syscall.SysProcAttr) (pid int, err error) {
	failure, report, err := os.Pipe()
	if err != nil {
		return 0, err
	}
	defer failure.Close()
	attr.Cloneflags = unix.CLONE_NEWUSER
	attr.AmbientCaps = []uintptr{unix.CAP_SYS_ADMIN, unix.CAP_NET_ADMIN}
	attr.UidMappings = []syscall.SysProcIDMap{{ContainerID: os.Geteuid(), HostID: os.Geteuid(), Size: 1}}
	attr.GidMappings = []syscall.SysProcIDMap{{ContainerID: os.Getegid(), HostID: os.Getegid(), Size: 1}}
	pid, err = syscall.ForkExec(child.Executable(), []string{os.Args[0], string(child.Shim), isolateArg, dir},
		&syscall.ProcAttr{Env: os.Environ(), Files: append(files, report.Fd()), Sys: attr})
	report.Close()
	if err != nil {
		return 0, errNoIsolation(err)
	}
	if text, _ := io.ReadAll(failure); len(text) > 0 { // the command's execution closes the pipe
		return 0, errors.New(string(text))
	}
	return pid, nil
}

func errNoIsolation(cause error) error {
	return fmt.Errorf("it can't be isolated from the running service without root (%w): run orch as root on this "+
		"node, or allow user namespaces there", cause)
}

// isolateMain is the process that spawnUnprivileged starts. It does not return.
func isolateMain(dir string) {
	const reportFD = 3
	runtime.LockOSThread()
	syscall.CloseOnExec(reportFD)
	err := execIsolated(dir)
	fmt.Fprint(os.NewFile(reportFD, "report"), err)
	os.Exit(1)
}

// execIsolated isolates this process, and replaces it with the task's command. It only returns if that fails.
func execIsolated(dir string) error {
	var l launch
	if err := errors.Join(load(dir, launchFile, &l), l.addSecrets()); err != nil {
		return err
	}
	if err := enter(&l, filepath.Join(dir, "mnt")); err != nil {
		return errNoIsolation(err)
	}
	path, err := l.find(l.Argv[0])
	if err != nil {
		return err
	}
	// The capabilities were only needed to isolate the process, and the command must not inherit them.
	err = unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0)
	if err := errors.Join(err, unix.Chdir(l.Dir)); err != nil {
		return err
	}
	err = syscall.Exec(path, l.Argv, l.Env)
	return fmt.Errorf("cannot run %q: %w", path, err)
}

// throughNsenter returns the command line that runs argv in an isolated task without root. A program with several
// threads, such as orch, can't enter a user namespace itself.
func throughNsenter(l *launch, p process, argv []string) []string {
	return slices.Concat([]string{
		"nsenter", "--target", strconv.Itoa(p.PID), "--user", "--mount", "--net", "--preserve-credentials", "--",
		"/bin/sh", "-c", `cd "$0" && exec "$@"`, l.Dir,
	}, argv)
}
