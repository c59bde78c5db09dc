// Package space finds the disks that a node's tasks write to, and measures how much of them each task takes up.
//
// Counting the files of a folder is slow, and file systems have no cheaper way. So a folder is only measured again once
// the use of its disk has changed, and after a pause that is a multiple of the time that it took. An idle node measures
// nothing, and no folder costs more than a thousandth of a CPU until its disk is nearly full.
package space

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/diskspace"
	"orch/internal/wake"
)

// Runtime knows where its tasks write.
type Runtime interface {
	Name() string
	// Places returns the places of a task that has been started, or none if they aren't on this host.
	Places(ctx context.Context, t *task.Task) ([]task.Place, error)
}

// Config is the configuration of a Meter.
type Config struct {
	Dir      string // orch's data folder, whose disk is always watched
	Runtimes []Runtime
	Logger   *slog.Logger
	// VolumeFolder returns the folder in which a runtime creates volumes, or "". If that has a disk of its own, the
	// disk is watched even while no task uses it, because the trash may fill it. VolumeFolder may be nil.
	VolumeFolder func() string
}

// Meter measures disks and tasks. It is safe for concurrent use.
type Meter struct {
	cfg  Config
	due  wake.Signal // Run has work
	done wake.Signal // Run has done it

	mu       sync.Mutex
	tasks    map[string]*task.Task // by id, as in the last call of Sample
	placesOf map[string][]*place   // by the id of a task; one that isn't located yet is missing
	dataDisk string                // its mount point; empty: it isn't located yet

	volumeDisk string // the mount point of Config.VolumeFolder; empty: there is none, or it isn't local
}

// New returns a Meter, which measures nothing until Run is called.
func New(cfg Config) *Meter { return &Meter{cfg: cfg, placesOf: map[string][]*place{}} }

// Disk is a file system that orch or a task writes to.
type Disk struct {
	Path string // where it is mounted
	diskspace.Space
	HasImages bool // containers have their layers on it
	// IsMeasured is set once all of its consumers are known.
	IsMeasured bool
	Consumers  []*api.Consumer // with bytes and files, in no order
}

// OfTasks returns how much of the disk its consumers take up together.
func (d Disk) OfTasks() (bytes, files uint64) {
	for _, c := range d.Consumers {
		bytes += c.Amount
		files += c.Files
	}
	return bytes, files
}

// sampleTimeout is how long Sample waits for measurements.
const sampleTimeout = time.Second

// Sample returns the disks of some tasks and sidecars, sorted by path. It has Run measure whatever is due, and briefly
// waits for that, so that the growth of a disk and that of its consumers match. What takes longer appears in a later
// call.
func (m *Meter) Sample(ctx context.Context, tasks []*task.Task) []Disk {
	m.locateVolumeFolder(readMounts)
	disks, hasWork := m.survey(tasks, time.Now())
	if !hasWork {
		return disks
	}
	select {
	case <-m.done.C(): // of an earlier pass that took too long
	default:
	}
	m.due.Set()
	select {
	case <-m.done.C():
	case <-time.After(sampleTimeout):
	case <-ctx.Done():
	}
	disks, _ = m.survey(tasks, time.Now())
	return disks
}

// survey returns the disks with the latest measurements, marks the places that are due, and reports whether Run has
// anything to do.
func (m *Meter) survey(tasks []*task.Task, now time.Time) (all []Disk, hasWork bool) {
	places, mounts, isLocated := m.setTasks(tasks)
	disks := map[string]*Disk{}
	for point := range mounts {
		// No lock is held, as this may hang. A disk that is gone is left out.
		if space, err := diskspace.Of(point); err == nil {
			disks[point] = &Disk{Path: point, Space: space, IsMeasured: isLocated}
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	hasWork = !isLocated
	for _, p := range places {
		if disk := disks[p.disk]; disk != nil {
			p.addTo(disk)
			p.isDue = p.isOutdated(disk.Space, now)
			hasWork = hasWork || p.isDue
		}
	}
	for _, path := range slices.Sorted(maps.Keys(disks)) {
		all = append(all, *disks[path])
	}
	return all, hasWork
}

// setTasks replaces the tasks. It returns their places and disks, each once, and whether all tasks are located.
func (m *Meter) setTasks(tasks []*task.Task) (places []*place, mounts map[string]bool, isLocated bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tasks = make(map[string]*task.Task, len(tasks))
	for _, t := range tasks {
		m.tasks[t.ID] = t
	}
	maps.DeleteFunc(m.placesOf, func(id string, _ []*place) bool { return m.tasks[id] == nil })
	places = m.places()
	mounts = map[string]bool{}
	for _, p := range places {
		mounts[p.disk] = true
	}
	if m.dataDisk != "" {
		mounts[m.dataDisk] = true
	}
	if m.volumeDisk != "" {
		mounts[m.volumeDisk] = true
	}
	return places, mounts, m.dataDisk != "" && len(m.placesOf) == len(m.tasks)
}

// places returns all places, each once; m.mu is held.
func (m *Meter) places() (all []*place) {
	isListed := map[*place]bool{}
	for _, places := range m.placesOf {
		for _, p := range places {
			if !isListed[p] {
				isListed[p] = true
				all = append(all, p)
			}
		}
	}
	return all
}

// Tasks returns what the tasks take up with their sidecars, by id. It leaves out those that haven't been measured.
func (m *Meter) Tasks() map[string]*api.TaskSpace {
	m.mu.Lock()
	defer m.mu.Unlock()
	type use struct {
		task  string
		place *place
	}
	isCounted := map[use]bool{} // a task and its sidecars have the same volumes
	all := map[string]*api.TaskSpace{}
	for part, places := range m.placesOf {
		id := task.MainID(part)
		for _, p := range places {
			if p.last == nil || isCounted[use{id, p}] {
				continue
			}
			isCounted[use{id, p}] = true
			if all[id] == nil {
				all[id] = &api.TaskSpace{}
			}
			p.addToTask(all[id])
		}
	}
	return all
}

// Run locates and measures what Sample has found to be due, until ctx ends.
func (m *Meter) Run(ctx context.Context) {
	m.due.Each(ctx, func() {
		m.locate(ctx)
		m.measure(ctx)
		m.done.Set()
	})
}

// measure measures the places that are due. Those that were quick come first, so that they don't wait for a slow one.
func (m *Meter) measure(ctx context.Context) {
	m.mu.Lock()
	due := slices.DeleteFunc(m.places(), func(p *place) bool { return !p.isDue })
	slices.SortFunc(due, compareCost)
	m.mu.Unlock()
	for _, p := range due {
		result := p.measure(ctx)
		if ctx.Err() != nil {
			return
		}
		m.mu.Lock()
		p.last = &result
		p.isDue = false
		m.mu.Unlock()
	}
}
