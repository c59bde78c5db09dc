// Package load computes what nodes, services and tasks use: now, from two responses of the nodes, during the last hour,
// from one response with histories, and during up to 30 days, from the report that the engine has merged.
package load

import (
	"maps"
	"strings"

	"orch/engine/api"
)

// Load is what a cluster used between two answers of its nodes. Its fields are the output of `orch top -o json`.
type Load struct {
	Nodes    []*Node           `json:"nodes"`
	Services []*Service        `json:"services"`
	Tasks    []*Task           `json:"tasks"`
	Silent   map[string]string `json:"silent"` // errors by name of a node that didn't answer
}

// AnsweredOnce is the reason in Load.Silent for a node that responds, but whose rates need a second response.
const AnsweredOnce = "it has answered only once so far"

// Node is what a node uses.
type Node struct {
	Node        string  `json:"node"`
	CPU         float64 `json:"cpu_percent"` // 100: all its CPUs
	CPUs        uint32  `json:"cpus"`
	Memory      uint64  `json:"memory_bytes"`
	MemoryTotal uint64  `json:"memory_total_bytes"`
	Disk        uint64  `json:"disk_bytes"`
	DiskTotal   uint64  `json:"disk_total_bytes"`
	Tasks       int     `json:"tasks"`
	Disks       []Disk  `json:"disks,omitempty"`
}

// Disk is a file system that orch or a task writes to. The disk of Node's own fields is that of orch's data folder.
type Disk struct {
	Path        string `json:"path"`
	Used        uint64 `json:"used_bytes"`
	Total       uint64 `json:"total_bytes"`
	InodesUsed  uint64 `json:"used_inodes"`
	InodesTotal uint64 `json:"total_inodes"` // 0: it has no fixed number
}

// Service is what the tasks of a service use, and its requests.
type Service struct {
	Service  string  `json:"service"`
	CPU      float64 `json:"cpu_percent"` // of its tasks
	Memory   uint64  `json:"memory_bytes"`
	Requests float64 `json:"requests_per_second"`
	Errors   float64 `json:"errors_percent"` // of the requests
	P99      float64 `json:"p99_seconds"`    // 0: no requests

	// Abandoned counts the requests that have timed out, as in api.ServiceTraffic. The fields above leave them out.
	Abandoned float64 `json:"abandoned_per_second"`

	failures float64
	latency  []uint64
}

// Task is what a task uses.
type Task struct {
	Task      string  `json:"task"`
	Node      string  `json:"node"`
	CPU       float64 `json:"cpu_percent"` // 100: one CPU
	Memory    uint64  `json:"memory_bytes"`
	Processes uint32  `json:"processes"`
	Received  float64 `json:"received_bytes_per_second"`
	Sent      float64 `json:"sent_bytes_per_second"`
	Read      float64 `json:"read_bytes_per_second"`
	Written   float64 `json:"written_bytes_per_second"`

	// What it takes up on disks, as in api.TaskSpace; nil: that isn't known.
	Layer   *uint64 `json:"layer_bytes,omitempty"`
	Log     *uint64 `json:"log_bytes,omitempty"`
	Volumes *uint64 `json:"volumes_bytes,omitempty"`

	Network bool `json:"-"` // it has one of its own
}

// Space returns how many bytes the task is known to take up on disks.
func (t *Task) Space() (bytes uint64) {
	for _, size := range []*uint64{t.Layer, t.Log, t.Volumes} {
		if size != nil {
			bytes += *size
		}
	}
	return bytes
}

// Between returns what the nodes that answered both times used in between.
func Between(before, after *api.GetUsageResponse) *Load {
	l := &Load{Nodes: []*Node{}, Services: []*Service{}, Tasks: []*Task{}, Silent: map[string]string{}}
	maps.Copy(l.Silent, after.Silent)
	services := map[string]*Service{}
	for name, now := range after.Nodes {
		last := before.Nodes[name]
		seconds := now.Time.AsTime().Sub(last.GetTime().AsTime()).Seconds()
		if last == nil || seconds <= 0 { // the node is new, or its clock was set back
			l.Silent[name] = AnsweredOnce
			continue
		}
		l.Nodes = append(l.Nodes, nodeBetween(name, last, now, seconds))
		for _, t := range tasksBetween(last.Tasks, now.Tasks, seconds) {
			t.Node = name
			l.Tasks = append(l.Tasks, t)
			id, _, _ := strings.Cut(t.Task, ".") // "shop/web.1#3"
			s := l.ensureService(services, id)
			s.CPU += t.CPU
			s.Memory += t.Memory
		}
		l.addTraffic(services, last.Services, now.Services, seconds)
	}
	for _, s := range l.Services {
		if s.Requests > 0 {
			s.Errors = 100 * s.failures / s.Requests
			s.P99 = api.LatencyBound(api.LatencyBucketAt(s.latency, 0.99)).Seconds()
		}
	}
	return l
}

// ensureService returns a service of l, and adds it first if necessary. byID is the index of l.Services.
func (l *Load) ensureService(byID map[string]*Service, id string) *Service {
	if byID[id] == nil {
		byID[id] = &Service{Service: id, latency: make([]uint64, api.LatencyBuckets)}
		l.Services = append(l.Services, byID[id])
	}
	return byID[id]
}

// addTraffic adds the requests that one node has served between two responses.
func (l *Load) addTraffic(byID map[string]*Service, last, now []*api.ServiceTraffic, seconds float64) {
	type version struct{ service, hash string }
	earlier := map[version]*api.ServiceTraffic{}
	for _, t := range last {
		earlier[version{t.Service, t.Version}] = t
	}
	for _, t := range now {
		l.ensureService(byID, t.Service).add(earlier[version{t.Service, t.Version}], t, seconds)
	}
}

func nodeBetween(name string, last, now *api.NodeUsage, seconds float64) *Node {
	cpu := 100 * rise(last.CpuSeconds, now.CpuSeconds) / seconds / float64(max(now.Cpus, 1))
	var disks []Disk
	for _, d := range now.Disks {
		disks = append(disks, Disk{d.Path, d.Used, d.Total, d.InodesUsed, d.InodesTotal})
	}
	return &Node{
		Node: name, CPUs: now.Cpus, Disks: disks,
		CPU:    min(100, cpu), // the kernel's counters are a bit late or early
		Memory: now.MemoryUsed, MemoryTotal: now.MemoryTotal,
		Disk: now.DiskUsed, DiskTotal: now.DiskTotal, Tasks: len(now.Tasks),
	}
}

func tasksBetween(last, now []*api.TaskUsage, seconds float64) (tasks []*Task) {
	earlier := map[string]*api.TaskUsage{}
	for _, t := range last {
		earlier[t.TaskId] = t
	}
	for _, t := range now {
		tasks = append(tasks, taskBetween(earlier[t.TaskId], t, seconds))
	}
	return tasks
}

// taskBetween returns what a task used in the seconds between two answers. last is nil if it was started in between.
func taskBetween(last, now *api.TaskUsage, seconds float64) *Task {
	rate := func(last, now uint64) float64 { return rise(float64(last), float64(now)) / seconds }
	t := &Task{
		Task: now.TaskId, CPU: 100 * rise(last.GetCpuSeconds(), now.CpuSeconds) / seconds,
		Memory: now.Memory, Processes: now.Processes, Network: now.Network != nil,
		Received: rate(last.GetNetwork().GetReceived(), now.Network.GetReceived()),
		Sent:     rate(last.GetNetwork().GetSent(), now.Network.GetSent()),
		Read:     rate(last.GetDiskRead(), now.DiskRead),
		Written:  rate(last.GetDiskWritten(), now.DiskWritten),
	}
	if s := now.Space; s != nil {
		t.Layer, t.Log, t.Volumes = s.Layer, &s.Log, &s.Volumes
	}
	return t
}

// add adds the requests to one version on one node in the seconds between two answers. last is nil if the first request
// came in between.
func (s *Service) add(last, now *api.ServiceTraffic, seconds float64) {
	if hasCounterFallen(last, now) {
		last = nil // the node's proxy was replaced
	}
	s.Requests += float64(now.Requests-last.GetRequests()) / seconds
	s.failures += rise(float64(last.GetFailures()), float64(now.Failures)) / seconds
	s.Abandoned += rise(float64(last.GetAbandoned()), float64(now.Abandoned)) / seconds
	for i, n := range now.Latency {
		if i < len(last.GetLatency()) {
			n -= last.Latency[i]
		}
		s.latency[min(i, len(s.latency)-1)] += n
	}
}

// hasCounterFallen reports whether the counts of requests were restarted at 0. Their total alone may not show that: a
// new proxy may already have served more requests than the old one.
func hasCounterFallen(last, now *api.ServiceTraffic) bool {
	for i := range min(len(last.GetLatency()), len(now.Latency)) {
		if now.Latency[i] < last.Latency[i] {
			return true
		}
	}
	return now.Requests < last.GetRequests()
}

// rise returns by how much a counter has risen. One that has fallen was restarted at 0.
func rise(last, now float64) float64 {
	if now < last {
		return now
	}
	return now - last
}
