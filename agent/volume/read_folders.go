package volume

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"sync"
	"sync/atomic"

	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/atomicfile"
	"orch/internal/shellwords"
)

// A folder that tasks only read has no row, because it doesn't tie them to a node. But if its disk is mounted late, a
// runtime would create it empty, and the task would serve that. So the node itself records which of these folders have
// files, and keeps tasks from starting without them. The same goes for a single file, which would become a folder.

// readFolders is the record of the read-only bind mounts that had files when they were last seen.
type readFolders struct {
	file   string // empty: it is only kept in memory
	damage error  // why the file couldn't be read; nil: it could

	hashes atomic.Pointer[[]uint64] // of the ids in seen

	mu      sync.Mutex          // held while the file is written
	seen    map[string]sighting // by api.VolumeID of the stack and the path
	isSaved bool
}

// sighting is what a path was when it had data. The zero value means that no data is expected there.
type sighting struct {
	Mark   string
	IsFile bool
}

func loadReadFolders(file string) *readFolders {
	r := &readFolders{file: file, seen: map[string]sighting{}, isSaved: true}
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return r
	}
	var seen map[string]sighting
	if err == nil {
		err = json.Unmarshal(text, &seen)
	}
	if err != nil {
		r.damage = fmt.Errorf("cannot read which folders have had files: %w; delete %s and restart orch", err, file)
		return r
	}
	maps.Copy(r.seen, seen)
	r.updateHashes()
	return r
}

func (r *readFolders) get(id string) sighting {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.seen[id]
}

// set updates the record of a path. If that can't be saved, the next call tries again.
func (r *readFolders) set(id string, now sighting) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.seen[id] == now && r.isSaved {
		return nil
	}
	if now.Mark == "" {
		delete(r.seen, id)
	} else {
		r.seen[id] = now
	}
	r.updateHashes()
	if r.file == "" || r.damage != nil { // Overwriting a damaged file would hide that its content is lost.
		return nil
	}
	text, err := json.Marshal(r.seen)
	if err == nil {
		err = atomicfile.WriteFile(r.file, text, 0o600)
	}
	r.isSaved = err == nil
	return err
}

// maxFilledFolders limits what the record adds to the node's facts.
const maxFilledFolders = 1000

// updateHashes must be called when seen has changed.
func (r *readFolders) updateHashes() {
	var hashes []uint64
	for id := range r.seen {
		hashes = append(hashes, api.FolderHash(id))
	}
	slices.Sort(hashes)
	r.hashes.Store(new(hashes[:min(len(hashes), maxFilledFolders)]))
}

// FilledFolders returns the record as NodeFacts.filled_folders, by which other nodes know not to create those folders.
// It doesn't wait for a disk that hangs.
func (k *Keeper) FilledFolders() []uint64 {
	if hashes := k.readFolders.hashes.Load(); hashes != nil {
		return *hashes
	}
	return nil
}

// noteReadFolders updates the record for the running tasks of a runtime. Their folders may have got files since they
// started, or they may have been started by an agent that kept no record.
func (k *Keeper) noteReadFolders(ctx context.Context, s *store) {
	if k.cfg.Running == nil {
		return
	}
	isNoted := map[string]bool{}
	for _, t := range k.cfg.Running() {
		if t.Spec.GetRuntime() != s.Name() {
			continue
		}
		for _, source := range readSources(t) {
			if id := t.VolumeID(source); !isNoted[id] {
				isNoted[id] = true
				_ = k.checkReadFolder(ctx, s, t, source) // a task that runs already has nothing to wait for
			}
		}
	}
}

// admitReadFolders returns a task.MissingFolder if a folder that a task only reads has lost its files, and a host
// fault if only another node has that folder.
func (k *Keeper) admitReadFolders(ctx context.Context, s *store, t *task.Task) error {
	for _, source := range readSources(t) {
		if err := k.checkReadFolder(ctx, s, t, source); err != nil {
			return err
		}
	}
	return nil
}

// readSources returns the paths of the host that a task mounts read-only, and that may hold data.
func readSources(t *task.Task) (sources []string) {
	for _, m := range t.Spec.GetMounts() {
		source := path.Clean(m.Source)
		if m.Type == api.MountBind && m.ReadOnly && !api.IsHostPath(source) {
			sources = append(sources, source)
		}
	}
	return sources
}

// checkReadFolder compares a folder with its record, and updates that unless the files are missing.
func (k *Keeper) checkReadFolder(ctx context.Context, s *store, t *task.Task, source string) error {
	row := &api.Volume{Id: t.VolumeID(source), Kind: api.VolumeFolder}
	// The stack writes there, too. So a row guards the folder, and says when its data was moved or given up.
	if orders, _ := k.Orders(); k.rows(orders).HasFolderAround(t.Stack, source) {
		k.recordReadFolder(row.Id, sighting{})
		return nil
	}
	folder, err := folderOf(ctx, s, row)
	if err != nil {
		return err
	}
	recorded := k.readFolders.get(row.Id)
	found, err := k.examine(ctx, s, row, folder)
	exists := found.HostVolume != nil
	switch {
	case err != nil && recorded.Mark != "": // as when a network file system hangs
		return task.MissingFolder(fmt.Sprintf("cannot tell whether %s has its files: %v", source, err))
	case exists && found.Mark == "":
		return nil // the runtime may be able to read what this agent can't
	case exists && !found.Empty:
		k.recordReadFolder(row.Id, sighting{Mark: found.Mark, IsFile: found.isFile})
		return nil
	case exists && found.Mark == recorded.Mark: // it is the same folder, so its files were deleted on purpose
		k.recordReadFolder(row.Id, sighting{})
		return nil
	case recorded.Mark != "":
		return missingFiles(source, recorded, exists)
	case k.readFolders.damage != nil: // without the record, it may have had files
		return task.MissingFolder(k.readFolders.damage.Error())
	case err != nil:
		return nil // nothing shows that it has ever had files
	}
	return checkOtherNodes(t, source, exists)
}

// checkOtherNodes returns an error if a path that has never had files on this node has had some on another one. That is
// a host fault, so that the engine looks for a node that has them.
func checkOtherNodes(t *task.Task, source string, exists bool) error {
	for _, folder := range t.FilledFolders {
		if folder.Path != source {
			continue
		}
		problem := fmt.Sprintf("%s has had data on node %s, but", source, folder.Node)
		if !exists {
			return task.OfHost(fmt.Errorf("%s is missing here: copy it from there; to start without the data, create "+
				"it as a file, or as a folder with any file in it", problem))
		}
		// A replica that stays on its node may well have an empty folder there, while the others have files.
		if folder.TaskMoves {
			return task.OfHost(fmt.Errorf("%s is an empty folder here: remove that, and copy it from there; to start "+
				"without the data, put any file in the folder, or replace the folder if it should be a file", problem))
		}
	}
	return nil
}

func (k *Keeper) recordReadFolder(id string, now sighting) {
	if err := k.readFolders.set(id, now); err != nil {
		k.cfg.Logger.Warn("cannot record which folders have files", "error", err)
	}
}

// missingFiles returns the error for a path that had data. exists says that an empty folder has taken its place.
func missingFiles(source string, recorded sighting, exists bool) error {
	problem := "is gone from this node"
	if exists {
		problem = "is now another, empty folder"
	}
	placeholder := path.Join(source, ".keep")
	if recorded.IsFile {
		placeholder = source
	}
	prepare := "mkdir -p " + shellwords.Quote(path.Dir(placeholder))
	if recorded.IsFile && exists {
		prepare = "rmdir " + shellwords.Quote(source)
	}
	return task.MissingFolder(fmt.Sprintf("%s had data, but %s: mount its disk, put the data back, "+
		"or start without it: run `%s && touch %s` there", source, problem, prepare, shellwords.Quote(placeholder)))
}
