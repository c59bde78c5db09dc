package restic

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// Restore writes the files of a snapshot into dir, which should be empty. Any error of any file fails it. progress may
// be nil; it gets an estimate, without a size.
func (r Repository) Restore(ctx context.Context, id, dir string, progress func(Progress)) error {
	return r.restore(ctx, id, dir, progress)
}

// RestoreSparse is like Restore, but leaves holes for long runs of zeros. See CanRestoreSparse.
func (r Repository) RestoreSparse(ctx context.Context, id, dir string, progress func(Progress)) error {
	return r.restore(ctx, id, dir, progress, "--sparse")
}

func (r Repository) restore(ctx context.Context, id, dir string, progress func(Progress), flags ...string) error {
	c := call{args: append([]string{"restore", "--target=" + dir, id}, flags...)}
	if progress != nil {
		c.written = func(n uint64) { progress(Progress{Done: n}) }
	}
	if err := r.readSnapshot(ctx, id, c); err != nil {
		return err
	}
	return removePlaceholder(dir)
}

// removePlaceholder deletes the file that stands for an empty folder, but not a user's file of the same name.
func removePlaceholder(dir string) error {
	marker := filepath.Join(dir, emptyName)
	if info, err := os.Lstat(marker); err == nil && info.Mode().IsRegular() && info.Size() == int64(len(emptyContent)) {
		if content, _ := os.ReadFile(marker); string(content) == emptyContent {
			return os.Remove(marker)
		}
	}
	return nil
}

// Dump writes one file of a snapshot to a writer. After an error, the writer may have got a part of it.
func (r Repository) Dump(ctx context.Context, id, name string, to io.Writer) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	out := &meter{to: to}
	err := r.readSnapshot(ctx, id, call{
		args: []string{"dump", id, "/" + name},
		stdout: writerFunc(func(p []byte) (int, error) {
			if _, err := out.Write(p); err != nil {
				stop() // a closed pipe would kill restic before it has released its lock
			}
			return len(p), nil
		}),
		// While restic waits for a slow reader, the target isn't to blame.
		isBusy: func() bool { return out.moved.Swap(false) || out.waiting.Load() },
	})
	if out.err != nil {
		return out.err
	}
	return err
}

// CheckFile reads one file of a snapshot, which restic compares with its checksum. It takes no lock, so any number of
// hosts can call it at once without delaying each other. It may fail if the repository is pruned meanwhile.
func (r Repository) CheckFile(ctx context.Context, id, name string) error {
	return r.readSnapshot(ctx, id, call{args: []string{"--no-lock", "dump", id, "/" + name}})
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

// readSnapshot runs a call with an empty cache. The node's own would hide that the target has lost metadata.
func (r Repository) readSnapshot(ctx context.Context, id string, c call) error {
	if !isID(id) {
		return invalidID(id)
	}
	if r.CacheDir != "" {
		var err error
		if r.CacheDir, err = emptyCache(filepath.Join(r.CacheDir, "restores")); err != nil {
			return err
		}
		defer os.RemoveAll(r.CacheDir)
	}
	msgs, err := r.read(ctx, c)
	if r.RepairsIndex && errors.Is(err, ErrDamaged) && slices.ContainsFunc(msgs.lines, indexWords.MatchString) {
		msgs, err = r.readWithNewIndex(ctx, c, msgs)
	}
	if err == nil && msgs.has("ignoring error") {
		return msgs.explain(0, errors.New("it has skipped files"))
	}
	return err
}

// maxCacheAge is the age at which a temporary cache counts as abandoned. A younger one may belong to a long restore.
const maxCacheAge = 7 * 24 * time.Hour

// emptyCache returns a new folder in parent, and removes those that crashes have left there.
func emptyCache(parent string) (string, error) {
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return "", err
	}
	entries, _ := os.ReadDir(parent)
	for _, e := range entries {
		if info, err := e.Info(); err == nil && time.Since(info.ModTime()) > maxCacheAge {
			os.RemoveAll(filepath.Join(parent, e.Name()))
		}
	}
	return os.MkdirTemp(parent, "")
}
