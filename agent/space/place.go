package space

import (
	"cmp"
	"context"
	"time"

	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/diskspace"
)

// place is a layer, a log or a volume. Tasks that share a volume share its place.
type place struct {
	task.Place
	service, name string // as in api.Consumer
	disk          string // its mount point
	hasImages     bool
	// isTooWide is set for a folder of the host that contains the data of orch or of other tasks, such as "/". Its
	// size would blame one task for what all have written.
	isTooWide bool

	// Meter.mu guards these.
	last  *measurement // nil: there has been none
	isDue bool
}

// measurement is the size of a place at one time.
type measurement struct {
	size
	at   time.Time
	cost time.Duration
	disk diskspace.Space // just before
}

const (
	// pausePerCost is the pause between two measurements, as a multiple of the time that the first one took.
	pausePerCost = 1000
	// urgentPausePerCost replaces it on a disk that is nearly full, where an operator needs to know what fills it.
	urgentPausePerCost = 50
	// A disk whose use has changed by less than both of these counts as unchanged.
	leastBytes, leastInodes = 1 << 20, 100
)

// isOutdated reports whether a place is to be measured again.
func (p *place) isOutdated(disk diskspace.Space, now time.Time) bool {
	if p.isTooWide {
		return false
	}
	if p.last == nil {
		return true
	}
	hasDiskChanged := distance(disk.Used, p.last.disk.Used) >= leastBytes ||
		distance(disk.InodesUsed, p.last.disk.InodesUsed) >= leastInodes
	pause := p.last.cost * pausePerCost
	if disk.IsNearlyFull() || disk.LacksInodes() {
		pause = p.last.cost * urgentPausePerCost
	}
	return hasDiskChanged && now.Sub(p.last.at) >= pause
}

func distance(a, b uint64) uint64 { return max(a, b) - min(a, b) }

func (p *place) measure(ctx context.Context) measurement {
	began := time.Now()
	var m measurement
	m.disk, _ = diskspace.Of(p.disk) // without it, the place is only measured again sooner
	if p.Kind == api.ConsumerLog {
		m.size = sizeOfFiles(p.Path)
	} else {
		m.size = sizeOfFolder(ctx, p.Path)
	}
	m.at = time.Now()
	m.cost = m.at.Sub(began)
	return m
}

// compareCost orders places by how long they will take to measure. A new volume may be of any size.
func compareCost(a, b *place) int {
	expected := func(p *place) time.Duration {
		switch {
		case p.last != nil:
			return p.last.cost
		case p.Kind == api.ConsumerVolume:
			return time.Second
		default:
			return 0
		}
	}
	return cmp.Compare(expected(a), expected(b))
}

func (p *place) addTo(disk *Disk) {
	disk.HasImages = disk.HasImages || p.hasImages
	if p.last == nil {
		disk.IsMeasured = disk.IsMeasured && p.isTooWide
		return
	}
	disk.Consumers = append(disk.Consumers, &api.Consumer{
		Kind: p.Kind, Service: p.service, Name: p.name, Amount: p.last.bytes, Files: p.last.files,
	})
}

func (p *place) addToTask(sum *api.TaskSpace) {
	switch p.Kind {
	case api.ConsumerLayer:
		sum.Layer = new(sum.GetLayer() + p.last.bytes)
	case api.ConsumerLog:
		sum.Log += p.last.bytes
	default:
		sum.Volumes += p.last.bytes
	}
}
