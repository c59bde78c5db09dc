package history

import (
	"time"

	"orch/engine/api"
)

// Sample is what a node has used since its previous sample, which was about 15 s earlier.
type Sample struct {
	Time    time.Time
	Seconds float64 // since the previous sample; 0: there was none

	CPUs                float32
	CPUsTotal           uint32
	Memory, MemoryTotal uint64
	MemoryPressure      *float32         // nil: the kernel doesn't say
	Disks               []*api.DiskPoint // without their peaks; they must not be changed afterwards

	Tasks   []TaskSample
	Traffic []TrafficSample
	// TrafficSeconds is the time during which Traffic was counted.
	TrafficSeconds float64
}

// Version identifies a version of a service.
type Version struct {
	Service string // id
	// StackCreated tells a stack from others of the same name, in nanoseconds since 1970; 0: it isn't known.
	StackCreated int64
	Hash         string
}

// TaskSample is what a task uses, with its sidecars.
type TaskSample struct {
	Version
	CPUs              float32
	Memory, Anonymous uint64
}

// TrafficSample counts the requests that the node has forwarded to a version.
type TrafficSample struct {
	Version
	Failures uint64
	Latency  []uint64 // as in api.TrafficCount
}

// maxSampleSeconds is the longest time that a sample may cover.
const maxSampleSeconds = 60

// isUsable reports whether a sample says what has happened since the previous one. After a jump of the clock, or on a
// host that was suspended, it would fill a gap with figures that were never measured.
func (s Sample) isUsable() bool {
	return s.Seconds > 0 && s.Seconds <= maxSampleSeconds && s.Time.Unix() > 0
}
