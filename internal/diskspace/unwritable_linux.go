package diskspace

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sync/singleflight"
	"golang.org/x/sys/unix"
)

// probeTimeout is how long a disk may take to create a file.
const probeTimeout = 15 * time.Second

// ErrHangs is the cause of Unwritable's error if the disk doesn't respond.
var ErrHangs = errors.New("it hangs")

var probes singleflight.Group // by folder, so that a disk that hangs blocks only one thread

// Unwritable returns an error if it is certain that nobody can write to the file system of a folder, as after an error
// of its disk. It tries to create a file without a name, because ext4 may stop writing without any change in its flags.
func Unwritable(ctx context.Context, folder string) (err error) {
	result := probes.DoChan(folder, func() (any, error) {
		fd, err := unix.Open(folder, unix.O_TMPFILE|unix.O_WRONLY|unix.O_CLOEXEC, 0o600)
		if err == nil {
			unix.Close(fd)
		}
		if errors.Is(err, unix.EIO) || errors.Is(err, unix.EROFS) && !isReadOnlyView(folder) {
			return nil, err
		}
		return nil, nil
	})
	select {
	case r := <-result:
		err = r.Err
	case <-time.After(probeTimeout):
		err = ErrHangs
	case <-ctx.Done():
	}
	if err != nil {
		return fmt.Errorf("the disk of %s takes no writes: %w", folder, err)
	}
	return nil
}

// isReadOnlyView reports whether only this process's mount of a folder may be read-only, as with ProtectSystem in a
// unit of systemd. The last field in mountinfo has the options of the file system itself; see proc_pid_mountinfo(5).
func isReadOnlyView(folder string) bool {
	var fs unix.Statfs_t
	var stat unix.Statx_t
	if unix.Statfs(folder, &fs) == nil && fs.Flags&unix.ST_RDONLY == 0 {
		return false
	}
	_ = unix.Statx(unix.AT_FDCWD, folder, 0, unix.STATX_MNT_ID, &stat) // no mount has the id 0
	mounts, _ := os.ReadFile("/proc/self/mountinfo")
	for line := range strings.Lines(string(mounts)) {
		if f := strings.Fields(line); f[0] == fmt.Sprint(stat.Mnt_id) {
			return !strings.HasPrefix(f[len(f)-1], "ro")
		}
	}
	return true
}
