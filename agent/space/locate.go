package space

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"orch/agent/task"
	"orch/engine/api"
)

// locateTimeout is how long a runtime may take to say where a task writes.
const locateTimeout = 10 * time.Second

// locate finds the disk of the data folder and the places of new tasks. What fails is retried after the next sample.
func (m *Meter) locate(ctx context.Context) {
	m.mu.Lock()
	var unlocated []*task.Task
	for id, t := range m.tasks {
		if _, isLocated := m.placesOf[id]; !isLocated {
			unlocated = append(unlocated, t)
		}
	}
	hasDataDisk := m.dataDisk != ""
	m.mu.Unlock()
	if hasDataDisk && len(unlocated) == 0 {
		return
	}
	mounts, err := readMounts()
	if err != nil {
		m.cfg.Logger.Debug("cannot read the host's mounts", "error", err)
		return
	}
	dataDisk, _ := mounts.diskOf(m.cfg.Dir) // orch depends on it, whatever kind it is
	m.mu.Lock()
	m.dataDisk = dataDisk
	m.mu.Unlock()
	for _, runtime := range m.cfg.Runtimes {
		m.locateIn(ctx, runtime, unlocated, mounts)
	}
}

// locateVolumeFolder finds the disk of Config.VolumeFolder. It does so each time, because an operator may mount another
// disk there while the agent runs.
func (m *Meter) locateVolumeFolder(read func() (mountTable, error)) {
	if m.cfg.VolumeFolder == nil {
		return
	}
	var point string
	if folder := m.cfg.VolumeFolder(); folder != "" {
		mounts, err := read()
		if err != nil {
			return // locate logs that
		}
		// The runtime's facts say whether the disk of its own folder is full, with advice that fits its images.
		runtimeDisk, _ := mounts.diskOf(filepath.Dir(folder))
		if disk, isLocal := mounts.diskOf(folder); isLocal && disk != runtimeDisk {
			point = disk
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.volumeDisk = point
}

// IsOnLocalDisk reports whether a path is on a disk of this host. It touches no network file system to find out.
func IsOnLocalDisk(path string) bool {
	mounts, _ := readMounts() // without them, no disk is known to be local
	_, isLocal := mounts.diskOf(path)
	return isLocal
}

// locateIn locates the tasks that belong to a runtime. It stops at the first error, as the runtime may hang.
func (m *Meter) locateIn(ctx context.Context, runtime Runtime, tasks []*task.Task, mounts mountTable) {
	for _, t := range tasks {
		if t.Spec.GetRuntime() != runtime.Name() {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, locateTimeout)
		found, err := runtime.Places(limited, t)
		cancel()
		if err != nil {
			m.cfg.Logger.Debug("cannot find out where a task writes", "task", t.ID, "error", err)
			return
		}
		m.setPlaces(t.ID, m.newPlaces(t, found, mounts))
	}
}

// newPlaces returns those places of a task that are on a disk of this host.
func (m *Meter) newPlaces(t *task.Task, found []task.Place, mounts mountTable) (places []*place) {
	dataDisk, _ := mounts.diskOf(m.cfg.Dir)
	for _, at := range found {
		disk, isLocal := mounts.diskOf(at.Path)
		if !isLocal && disk != dataDisk {
			continue
		}
		p := &place{Place: at, disk: disk, service: t.ServiceID(), name: t.ID}
		p.hasImages = at.Kind == api.ConsumerLayer && t.Spec.GetRuntime() == api.RuntimeDocker
		if at.Kind == api.ConsumerVolume {
			if info, err := os.Stat(at.Path); err != nil || !info.IsDir() {
				continue // such as Docker's socket
			}
			p.name = volumeName(t, at)
			holdsOthers := func(other task.Place) bool {
				return other.Kind != api.ConsumerVolume && isBelow(other.Path, at.Path)
			}
			p.isTooWide = isBelow(m.cfg.Dir, at.Path) || slices.ContainsFunc(found, holdsOthers)
		}
		places = append(places, p)
	}
	return places
}

// volumeName returns the id of the volume at a place, or else its path on the host.
func volumeName(t *task.Task, at task.Place) string {
	for _, m := range t.Spec.GetMounts() {
		if m.Type == api.MountVolume && filepath.Clean(m.Target) == filepath.Clean(at.Target) {
			return t.VolumeID(m.Source)
		}
	}
	return at.Path
}

// setPlaces stores the places of a task. A volume that another task uses keeps its place, with its last measurement.
func (m *Meter) setPlaces(id string, places []*place) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.tasks[id] == nil {
		return // it was removed meanwhile
	}
	known := m.places()
	for i, p := range places {
		p.isDue = !p.isTooWide
		if k := slices.IndexFunc(known, func(other *place) bool { return other.Path == p.Path }); k >= 0 {
			places[i] = known[k]
		}
	}
	m.placesOf[id] = places
}

// isBelow reports whether a path is a folder, or inside it.
func isBelow(path, folder string) bool {
	return strings.HasPrefix(path+"/", strings.TrimSuffix(folder, "/")+"/")
}
