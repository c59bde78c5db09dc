package restic

import (
	"context"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// Installation follows the version of the host's restic, and runs it only when its file has changed. The zero value is
// ready for use.
type Installation struct {
	version atomic.Pointer[string]

	mu      sync.Mutex // held during Update
	file    os.FileInfo
	retryAt time.Time // when a restic that has failed is run again; zero: it has told its version
}

// Version returns the result of the last Update, or "" if the host has no restic that works.
func (i *Installation) Version() string {
	if v := i.version.Load(); v != nil {
		return *v
	}
	return ""
}

// Update looks whether restic was installed, upgraded or removed.
func (i *Installation) Update(ctx context.Context) {
	i.mu.Lock()
	defer i.mu.Unlock()
	program, _ := lookPath()
	file, err := os.Stat(program)
	if err != nil {
		i.file = nil
		i.version.Store(nil)
		return
	}
	isRetryDue := !i.retryAt.IsZero() && !time.Now().Before(i.retryAt)
	if i.file != nil && isUnchanged(i.file, file) && !isRetryDue {
		return
	}
	version, err := Version(ctx)
	if ctx.Err() != nil {
		return
	}
	i.file, i.retryAt = file, time.Time{}
	if err != nil {
		i.retryAt = time.Now().Add(10 * time.Minute)
	}
	i.version.Store(&version)
}

func isUnchanged(before, now os.FileInfo) bool {
	return os.SameFile(before, now) && before.Size() == now.Size() && before.ModTime().Equal(now.ModTime())
}
