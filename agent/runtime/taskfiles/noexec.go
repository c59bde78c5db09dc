package taskfiles

import (
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// repairTimeout limits the wait for the mounts of running tasks. The path to one may lead through a file server that is
// gone.
const repairTimeout = 10 * time.Second

// AllowExec lets the tasks of a cluster execute their files. Debian and Ubuntu mount /run with noexec, and a task's
// mounts inherit that. So AllowExec mounts orch's folder onto itself without the option, which lasts until the next
// boot. The files stay where they are, and tasks that already run can execute them, too.
//
// It does nothing if the folder allows execution, and otherwise needs root.
func AllowExec(cluster string) error {
	_, top := defaultFolders(cluster)
	if _, err := Open("", cluster); err != nil {
		return err
	}
	var fs unix.Statfs_t
	if err := unix.Statfs(top, &fs); err != nil {
		return err
	}
	if fs.Flags&unix.ST_NOEXEC == 0 {
		return nil
	}
	if err := mountWithExec(top); err != nil {
		return fmt.Errorf("cannot mount %q without noexec: %w", top, err)
	}
	repaired := make(chan error, 1)
	go func() { repaired <- repairNamespaces(top) }()
	select {
	case err := <-repaired:
		return err
	case <-time.After(repairTimeout):
		return fmt.Errorf("cannot remove noexec from the files of running tasks: %w", os.ErrDeadlineExceeded)
	}
}

func mountWithExec(folder string) error {
	if err := unix.Mount(folder, folder, "", unix.MS_BIND, ""); err != nil {
		return err
	}
	// A new bind mount has the options of its source, and only a remount replaces them; see mount(2).
	if err := unix.Mount("", folder, "", unix.MS_REMOUNT|unix.MS_BIND|unix.MS_NOSUID|unix.MS_NODEV, ""); err != nil {
		return errors.Join(err, unix.Unmount(folder, 0))
	}
	return nil
}
