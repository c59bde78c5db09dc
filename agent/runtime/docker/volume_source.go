package docker

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"orch/agent/runtime/volumefiles"
	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/atomicfile"
)

// maxStaleNames is how many stale files of a volume a task's status names.
const maxStaleNames = 10

// SyncFiles delivers the edits of a Compose project to a task's volumes. It returns what those still lack of the
// project's files and of the image's. isRunning is false if the task is about to start.
func (r *Runtime) SyncFiles(ctx context.Context, t *task.Task, isRunning bool) (all []*api.StaleFiles, err error) {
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
		var stale []*api.StaleFiles
		if t.ProjectVolume(m) != nil {
			stale, err = r.deliverProject(ctx, t, m, volumes[m.Source], isRunning)
		} else {
			stale, err = r.compareWithImage(ctx, t, m, volumes[m.Source])
		}
		if err != nil {
			stale = []*api.StaleFiles{{Problem: r.plain(err).Error()}}
		}
		for _, files := range stale {
			// The volume lacks nothing because of a file that is left over, so only plans name it.
			if files.Hold != api.HoldReason_HOLD_REASON_LEFT_OVER {
				files.Target = m.Target
				all = append(all, files)
			}
		}
	}
	return all, nil
}

func describeStale(names []string) *api.StaleFiles {
	stale := &api.StaleFiles{Count: uint32(len(names))}
	for _, name := range names[:min(len(names), maxStaleNames)] {
		stale.Names = append(stale.Names, strconv.Quote(name))
	}
	return stale
}

// openVolume opens the folder of a Docker volume. It returns nil if the agent can't, as when it doesn't run as root.
func (r *Runtime) openVolume(ctx context.Context, name string) (*os.Root, error) {
	existing, err := r.docker().VolumeInspect(ctx, name)
	if err != nil {
		return nil, err
	}
	folder, _ := r.locate(&existing)
	root, _ := os.OpenRoot(folder)
	return root, nil
}

// forgetSource deletes what the node remembers about the files of a volume. Most volumes have nothing of the kind.
func (r *Runtime) forgetSource(volume string) {
	_ = os.Remove(r.recordPath(volume))
	records, _ := os.ReadDir(r.recordPath(""))
	for _, record := range records {
		if strings.HasPrefix(record.Name(), serviceRecordKey(volume, "")) {
			_ = os.Remove(r.recordPath(record.Name()))
		}
	}
	_ = os.RemoveAll(r.projectFolder(volume, nil).StateDir)
}

// sourceRecord is what a node remembers about the image that has filled a volume.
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

func (r *Runtime) writeRecord(volume string, record sourceRecord) error {
	var b bytes.Buffer
	encodeErr := gob.NewEncoder(&b).Encode(record)
	mkdirErr := os.MkdirAll(r.recordPath(""), 0o700)
	writeErr := atomicfile.WriteFile(r.recordPath(volume), b.Bytes(), 0o600)
	return errors.Join(encodeErr, mkdirErr, writeErr)
}

// compareWithImage is SyncFiles for a mount whose volume the image may have filled. name is the volume's in Docker.
func (r *Runtime) compareWithImage(
	ctx context.Context, t *task.Task, m *api.Mount, name string,
) (stale []*api.StaleFiles, err error) {
	info, err := r.docker().ImageInspect(ctx, t.Spec.Image)
	if err != nil {
		return nil, err
	}
	image := declaredBy(info)
	record, isKnown := r.readRecord(name)
	if image.content == record.Image {
		return nil, nil // the volume has all the changes of this image
	}
	isTarget := func(p string) bool { return path.Clean(p) == path.Clean(m.Target) }
	if !slices.ContainsFunc(image.volumes, isTarget) {
		return nil, nil // the image has no VOLUME there, which leaves it to HiddenFiles
	}
	source, err := r.imageFiles(ctx, info.ID, m.Target)
	if err != nil {
		return nil, err
	}
	root, err := r.openVolume(ctx, name)
	if err != nil {
		return nil, err
	}
	if root != nil {
		defer root.Close()
	}

	isAboutToBeFilled := root != nil && isEmpty(root)
	if !isKnown || isAboutToBeFilled {
		record.Base = maps.Clone(source) // a declared volume may have data from anywhere
		if m.FromImage {
			built, _ := time.Parse(time.RFC3339Nano, info.Created)
			record.Base = assumeBase(root, source, built)
		}
	}
	record.Image = image.content
	if names := volumefiles.Compare(root, record.Base, source); len(names) > 0 {
		// The volume lacks changes of this image, so it is compared again next time.
		record.Image = 0
		// A file that tasks have changed too, such as a database, is only reported once: nobody would replace it.
		volumefiles.AcceptTaskChanges(root, record.Base, source, names)
		stale = append(stale, describeStale(names))
	}
	return stale, r.writeRecord(name, record)
}

// assumeBase returns the files of an image that a volume without a record counts as having received.
func assumeBase(root *os.Root, image volumefiles.Files, built time.Time) volumefiles.Files {
	if root == nil {
		return maps.Clone(image) // the agent can't read the volume, so it only reports the changes of later images
	}
	if isEmpty(root) {
		return maps.Clone(image) // Docker is about to fill it
	}
	// A file that is newer than the image was written by a task, so it isn't outdated. All others are left out, which
	// makes volumefiles.Compare check their content.
	base := volumefiles.Files{}
	for name, file := range image {
		if info, err := root.Lstat(name); err == nil && info.ModTime().After(built) {
			base[name] = file
		}
	}
	return base
}

func isEmpty(root *os.Root) bool {
	f, err := root.Open(".")
	if err != nil {
		return false
	}
	defer f.Close()
	_, err = f.Readdirnames(1)
	return errors.Is(err, io.EOF)
}
