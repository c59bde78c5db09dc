package simulate

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/api/volumeorders"
)

// Write is one change of data that was acknowledged.
type Write struct {
	By     string // id of a task, or what else has put the data there
	Number int    // distinguishes all writes of a world, from 1
	At     time.Time

	recording *recording // only in the copy of a history
}

// Copy is a volume or a folder on the disk of a host.
type Copy struct {
	Host string // name of its node; a disk outlives the node's id
	Name string // of the volume in its runtime, or the path of a folder
	// ID and Generation are what the name of a managed volume says. ID is empty for other kinds.
	ID         string
	Generation uint64
	Unowned    bool    // it has no cluster's labels
	Writes     []Write // its content, oldest first

	runtime   string    // empty for a folder
	mark      string    // tells it from an earlier copy of the same name
	onRemove  string    // as in api.Volume
	copiedAt  time.Time // when the newest pass into it began
	writtenAt time.Time // of the newest write
	// uncommittedOp is the id of the operation or backup run that is filling the copy, and may overwrite it. purge
	// clears it once the agent sees the commit.
	uncommittedOp string
	unflushed     *recording // what a history has recorded since its newest write; see Copy.recording
}

func (c *Copy) isManaged() bool { return c.ID != "" }

func (c *Copy) location() location { return location{c.runtime, c.Name} }

// hasForeignData reports whether a copy, which may be nil, has data that an operation didn't put there.
func (c *Copy) hasForeignData(operation string) bool {
	return c != nil && len(c.Writes) > 0 && c.uncommittedOp != operation
}

// disk is what a host stores.
type disk struct {
	copies   map[location]*Copy
	free     uint64                    // bytes; only SetFree changes it, as writes take no room
	replaced volumeorders.Replacements // the agent's record of the copies that are no longer their volume's data
}

// location identifies a copy on its disk. Folders have no runtime.
type location struct{ runtime, name string }

// locate returns where a generation of a volume is. Only managed volumes have a location for each generation.
func locate(kind, runtime, id string, generation uint64) location {
	_, name, _ := strings.Cut(id, "/") // "STACK/NAME"; a folder's name is its path
	switch kind {
	case api.VolumeFolder:
		return location{"", name}
	case api.VolumeExternal:
		return location{runtime, name}
	default:
		return location{runtime, api.VolumeName(id, generation)}
	}
}

// locateRow is like locate for a row. Its current generation may be a volume from before the cluster, which has kept
// its former name.
func locateRow(row *api.Volume, generation uint64) location {
	if row.Former != "" && generation == row.Generation {
		return location{row.Runtime, row.Former}
	}
	return locate(row.Kind, row.Runtime, row.Id, generation)
}

const defaultFree = 1 << 40

var errDiskFull = errors.New("no space left on device")

// disk returns the disk of a host, given by its node's name. A new host gets an empty one.
func (w *World) disk(host string) *disk {
	if w.disks[host] == nil {
		w.disks[host] = &disk{copies: map[location]*Copy{}, free: defaultFree}
	}
	return w.disks[host]
}

// create puts an empty copy on a disk.
func (w *World) create(host string, at location) *Copy {
	w.copiesCreated++
	c := &Copy{Host: host, Name: at.name, runtime: at.runtime, mark: fmt.Sprint("m", w.copiesCreated)}
	w.disk(host).copies[at] = c
	w.markDiskChanged(host)
	return c
}

// createFor puts an empty copy of a row's volume on a disk.
func (w *World) createFor(host string, row *api.Volume, generation uint64) *Copy {
	at := locateRow(row, generation)
	c := w.create(host, at)
	// Only a name that orch has chosen encodes an id and a generation. A folder, an external volume and a volume from
	// before the cluster (row.Former) have other names.
	if volumeorders.IsManaged(row) && at.name != row.Former {
		c.ID, c.Generation = row.Id, generation
		c.onRemove = row.OnRemove
	}
	return c
}

// write adds a write to a copy.
func (w *World) write(c *Copy, by string) {
	w.writesMade++
	if len(c.Writes) == 0 {
		w.markDiskChanged(c.Host) // reports only say whether a copy is empty, so only the first write is news
	}
	write := Write{By: by, Number: w.writesMade, At: w.Now, recording: c.recording()}
	c.Writes = append(slices.Clip(c.Writes), write) // Clip, as other copies share the array
	c.writtenAt = w.Now
	if w.Witness != nil {
		w.Witness.Wrote(c)
	}
}

// markDiskChanged has the agent of a host report its disk again.
func (w *World) markDiskChanged(host string) {
	if a := w.agents[w.nodeID(host)]; a != nil {
		a.volumes.isReportDue = true
		w.needsTurn[a.nodeID] = true
	}
}

// Witness is told what happens on the disks.
type Witness interface {
	// Started is called before a task with volumes or folders first writes to them.
	Started(t *api.Task, uses []Use)
	// Wrote is called after a write was added to a copy.
	Wrote(c *Copy)
	// Reported is called when the leader gets a report of a host.
	Reported(host string, r *api.VolumeReport)
	// Erasing is called before an agent deletes a copy, or replaces its content.
	Erasing(c *Copy)
}

// announceErasing tells the Witness that a copy is about to lose its content.
func (w *World) announceErasing(c *Copy) {
	if w.Witness != nil {
		w.Witness.Erasing(c)
	}
}

// Copies returns all that is on the disks, including removed nodes' disks, by host and name.
func (w *World) Copies() (all []*Copy) {
	for _, host := range sortedKeys(w.disks) {
		all = append(all, w.disks[host].sorted()...)
	}
	return all
}

func (d *disk) sorted() []*Copy {
	return slices.SortedFunc(maps.Values(d.copies), func(a, b *Copy) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.runtime, b.runtime))
	})
}
