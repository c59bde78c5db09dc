package restic

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// BackupOptions describe a snapshot. All are optional.
type BackupOptions struct {
	Host     string
	Parent   string // id of the previous snapshot, whose unchanged files aren't read again
	Tags     []string
	Time     time.Time
	Progress func(Progress)
	// Linked says that the files are new hard links, which changes their ctime. Against Parent, they count as
	// unchanged all the same.
	Linked bool
	// Untrusted says that someone else may change the folder meanwhile. restic opens files by their paths, so a folder
	// that is replaced with a symbolic link would otherwise lead it to files of the host. Files that vanish are left
	// out.
	Untrusted bool
}

// Summary describes a snapshot that is complete.
type Summary struct {
	ID                 string // in full
	Size, Files, Added uint64
	// The repository doesn't have the parent any more. Unless the repository is gone, it is only noticed for folders.
	ParentMissing bool
}

// restic can't save an empty snapshot. That of an empty folder has this file, which Restore removes.
const (
	emptyName    = ".orch-empty"
	emptyContent = "The volume was empty. This file is not part of it.\n"
)

// Backup saves the content of a folder as the root of a snapshot. It creates the repository if there has been none.
func (r Repository) Backup(ctx context.Context, dir string, o BackupOptions) (Summary, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return Summary{}, err
	}
	isSaved := func(e fs.DirEntry) bool { return e.Type() != fs.ModeSocket } // restic skips sockets.
	if slices.ContainsFunc(entries, isSaved) {
		if s, err := r.backupFiles(ctx, dir, o); err != errEmptied {
			return s, err
		}
	}
	// The folder is empty, so the snapshot gets a placeholder, which counts for neither progress nor size.
	o.Progress = nil
	s, err := r.BackupStream(ctx, emptyName, func(w io.Writer) error {
		_, err := io.WriteString(w, emptyContent)
		return err
	}, o)
	s.Size, s.Files = 0, 0
	return s, err
}

// backupFiles saves a folder that isn't empty.
func (r Repository) backupFiles(ctx context.Context, dir string, o BackupOptions) (Summary, error) {
	c := call{args: []string{"."}, dir: dir, dirName: dir}
	// Only root can mount. Without root, a link leads restic to nothing that the tasks couldn't read themselves.
	if o.Untrusted && os.Geteuid() == 0 {
		view, err := openWithoutLinks(dir)
		if err != nil {
			return Summary{}, err
		}
		defer view.Close()
		c.dir = view.Name()
	}
	return r.backup(ctx, c, o)
}

// errEmptied means that all files of a folder have vanished before restic could read them.
var errEmptied = errors.New("the folder has become empty")

// backup saves what c names. It repeats a stream only after errors that come before restic reads its input.
func (r Repository) backup(ctx context.Context, c call, o BackupOptions) (Summary, error) {
	if o.Parent != "" && !isID(o.Parent) {
		return Summary{}, invalidID(o.Parent)
	}
	if r.CacheDir != "" { // restic runs in another folder
		var err error
		if r.CacheDir, err = filepath.Abs(r.CacheDir); err != nil {
			return Summary{}, err
		}
	}
	b := &backupAttempts{repo: r, call: c, options: o, out: backupOutput{progress: o.Progress}}
	if err := b.run(ctx); err != nil {
		return Summary{}, err
	}
	s := b.out.summary
	if !isID(s.ID) {
		return Summary{}, errors.New("restic has exited without the id of a snapshot")
	}
	id, err := r.fullID(ctx, s.ID)
	if err != nil {
		return Summary{}, err
	}
	s.ID = id
	return s, nil
}

func (o BackupOptions) args() []string {
	args := []string{"backup", "--json"}
	if o.Host != "" {
		args = append(args, "--host="+o.Host)
	}
	if o.Parent != "" {
		// With a full id, restic 0.18 would take the snapshot from its cache, and not notice that the target lacks it.
		args = append(args, "--parent="+o.Parent[:min(len(o.Parent), idLength-1)])
	} else {
		args = append(args, "--force") // restic would search for a parent, and fail for any snapshot that it can't read
	}
	if o.Linked && o.Parent != "" {
		args = append(args, "--ignore-ctime")
	}
	if !o.Time.IsZero() {
		args = append(args, "--time="+o.Time.UTC().Format(time.DateTime))
	}
	for _, tag := range o.Tags {
		args = append(args, "--tag="+tag)
	}
	return args
}

// fullID completes the short id that restic 0.14 prints. The cache has a file of that name, which saves a call.
func (r Repository) fullID(ctx context.Context, id string) (string, error) {
	if len(id) == idLength {
		return id, nil
	}
	if r.CacheDir != "" {
		found, _ := fs.Glob(os.DirFS(r.CacheDir), "*/snapshots/"+id[:2]+"/"+id+strings.Repeat("?", idLength-len(id)))
		if len(found) == 1 {
			return filepath.Base(found[0]), nil
		}
	}
	all, err := r.IDs(ctx)
	if err != nil {
		return "", err
	}
	var found []string
	for _, full := range all {
		if strings.HasPrefix(full, id) {
			found = append(found, full)
		}
	}
	if len(found) != 1 {
		return "", fmt.Errorf("restic has saved snapshot %s, but the repository lists %d with that id", id, len(found))
	}
	return found[0], nil
}
