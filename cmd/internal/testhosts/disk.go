package testhosts

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"sync"
)

// OwnDisk moves the data folder to a file system on a loop device, which ends with the host. orch must not be running.
func (h *Host) OwnDisk(ctx context.Context) error {
	return run(h.Command(ctx, "sh", "-ec", `mkfs.ext4 -qd $0 $1 4G; mount -o loop $1 $0`, Home, "/tmp/orch.img"))
}

// Freeze makes all writes to the disk of OwnDisk hang until thaw is called or this process ends. The host can't end
// before that.
func (h *Host) Freeze() (thaw func() error, err error) {
	cmd := exec.Command("nsenter", "-m", "-t", strconv.Itoa(h.ns.pid), "sh", "-ec", freezeScript, "sh", Home)
	cmd.Env = []string{"PATH=" + path}
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		return nil, err
	}
	thaw = sync.OnceValue(func() error { return errors.Join(in.Close(), cmd.Wait()) })
	if _, err := fmt.Fscanln(out, new(string)); err != nil {
		return nil, fmt.Errorf("cannot freeze the data disk of %s: %w", h.Name, errors.Join(err, thaw()))
	}
	return thaw, nil
}
