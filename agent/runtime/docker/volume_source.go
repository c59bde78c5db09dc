package docker

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"orch/agent/runtime/taskfiles"
	"orch/agent/runtime/volumefiles"
	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/atomicfile"
)

// maxStaleNames is how many stale files of a volume a task's status names.
const maxStaleNames = 10

// SyncFiles delivers the edits of a Compose project to a task's volumes. It returns what those still lack of the
// project's files and of the image's.
func (r *Runtime) SyncFiles(ctx context.Context, t *task.Task) (all []*api.StaleFiles, err error) {
	defer func() { err = r.startError(ctx, err) }()
	if t, err = r.withImageName(ctx, t); err != nil {
		return nil, err
	}
	volumes, err := r.ensureVolumes(ctx, t)
	if err != nil {
		return nil, err
	}
	for _, m := range t.Spec.Mounts {
		if !t.HasSource(m) {
			continue
		}
		names, err := r.syncVolume(ctx, t, m, t.ProjectVolume(m), volumes[m.Source])
		stale := &api.StaleFiles{Target: m.Target, Count: uint32(len(names))}
		for _, name := range names[:min(len(names), maxStaleNames)] {
			stale.Names = append(stale.Names, strconv.Quote(name))
		}
		if err != nil {
			stale.Problem = r.plain(err).Error()
		}
		if err != nil || len(names) > 0 {
			all = append(all, stale)
		}
	}
	return all, nil
}

// sourceRecord is what a node remembers about the source of a volume's files.
type sourceRecord struct {
	Base  volumefiles.Files
	Image uint64 // as from contentOf, if the volume has all of that image's changes
}

func (r *Runtime) recordPath(volume string) string {
	return filepath.Join(r.cfg.DataDir, "volume-sources", volume)
}

// readRecord returns the record of a volume. One without a readable record is treated like one that has moved here.
func (r *Runtime) readRecord(volume string) (record sourceRecord, isKnown bool) {
	saved, _ := os.ReadFile(r.recordPath(volume))
	record.Base = volumefiles.Files{}
	isKnown = gob.NewDecoder(bytes.NewReader(saved)).Decode(&record) == nil
	return record, isKnown
}

// syncVolume is SyncFiles for one mount. v is nil if the files are the image's, and name is the volume's in Docker.
func (r *Runtime) syncVolume(
	ctx context.Context, t *task.Task, m *api.Mount, v *api.VolumeSpec, name string,
) (stale []string, err error) {
	is, err := r.docker().VolumeInspect(ctx, name)
	if err != nil {
		return nil, err
	}
	folder, _ := r.locate(&is)
	root, err := os.OpenRoot(folder)
	if err == nil {
		defer root.Close()
	}
	record, isKnown := r.readRecord(name)
	source, deliver := volumefiles.Files(nil), (func(string) error)(nil)
	if v != nil {
		if source = volumefiles.Declared(v); !isKnown {
			record.Base = volumefiles.Recognize(root, v)
		}
		if !isKnown && m.Files == "" { // an earlier version has deployed it, and no release has announced the edits
			return volumefiles.Merge(root, record.Base, source, nil)
		}
		files := taskfiles.VolumeFiles(v)
		deliver = func(name string) error { return taskfiles.Deliver(root, files, name) }
	} else {
		info, err := r.docker().ImageInspect(ctx, t.Spec.Image)
		image, isTarget := declaredBy(info), func(p string) bool { return path.Clean(p) == path.Clean(m.Target) }
		if err != nil || image.content == record.Image || !slices.ContainsFunc(image.volumes, isTarget) {
			return nil, err
		}
		if source, err = r.imageFiles(ctx, info.ID, m.Target); err != nil {
			return nil, err
		}
		if record.Image = image.content; !isKnown || root != nil && isEmpty(root) {
			built, _ := time.Parse(time.RFC3339Nano, info.Created)
			if record.Base = maps.Clone(source); m.FromImage { // a declared volume may have data from anywhere
				record.Base = assumeBase(root, source, built)
			}
		}
	}
	if stale, err = volumefiles.Merge(root, record.Base, source, deliver); len(stale) > 0 {
		if record.Image = 0; v == nil {
			volumefiles.Yield(root, record.Base, source, stale) // nobody would replace a database with the image's
		} else if root == nil {
			err = errors.New("orch can't open Docker's volumes on its node, which needs root")
		}
	}
	var b bytes.Buffer
	return stale, errors.Join(err, gob.NewEncoder(&b).Encode(record), os.MkdirAll(r.recordPath(""), 0o700),
		atomicfile.WriteFile(r.recordPath(name), b.Bytes(), 0o600))
}

// assumeBase returns the files of an image that a volume without a record counts as having got. Docker is about to
// fill an empty one, and a file that is newer than the image was written by a task. In a volume that only root can
// read, just the changes of later images show.
func assumeBase(root *os.Root, image volumefiles.Files, built time.Time) volumefiles.Files {
	base := maps.Clone(image)
	if root != nil && !isEmpty(root) {
		maps.DeleteFunc(base, func(name string, _ volumefiles.File) bool {
			info, err := root.Lstat(name)
			return err != nil || !info.ModTime().After(built)
		})
	}
	return base
}

func isEmpty(root *os.Root) bool {
	f, err := root.Open(".")
	if err != nil {
		return false
	}
	defer f.Close()
	names, _ := f.Readdirnames(1)
	return len(names) == 0
}
