package metrics

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"orch/engine/api"
)

var (
	nodeCPU        = counter("node_cpu_seconds_total", "CPU time that a node has used, without idle time.", "node")
	nodeCPUs       = gauge("node_cpus", "Number of a node's CPUs.", "node")
	nodeMemory     = gauge("node_memory_bytes", "Memory of a node.", "node")
	nodeMemoryUsed = gauge("node_memory_used_bytes", "Memory of a node that new programs can't get.", "node")
	nodeDisk       = gauge("node_disk_bytes", "Size of the file system with orch's data folder.", "node")
	nodeDiskUsed   = gauge("node_disk_used_bytes", "Used part of the file system with orch's data folder.", "node")
	inFlight       = gauge("node_connections", "Connections and requests that a node forwards to tasks now.", "node")
	runtimeCalls   = prometheus.NewDesc("orch_node_runtime_call_duration_seconds",
		"Calls of a node's agent to a runtime, such as Docker.", []string{"node", "runtime", "call"}, nil)

	taskCPU     = taskCounter("cpu_seconds_total", "CPU time that a task has used, with its sidecars.")
	taskRead    = taskCounter("disk_read_bytes_total", "Bytes that a task has read from disks.")
	taskWritten = taskCounter("disk_written_bytes_total", "Bytes that a task has written to disks.")
	received    = taskCounter("network_received_bytes_total", "Bytes that a task has received by its own network.")
	sent        = taskCounter("network_sent_bytes_total", "Bytes that a task has sent by its own network.")
	taskMemory  = gauge("task_memory_bytes",
		"Memory that a task uses, without files in the page cache that weren't used recently.", ofTask...)
	processes = gauge("task_processes", "Number of a task's processes.", ofTask...)

	failures = counter("service_request_failures_total",
		"Requests to a service with status 500 and above, or without an answer.", ofRequests...)
	duration = prometheus.NewDesc("orch_service_request_duration_seconds",
		"Requests to a service by published ports and routes: time to the first byte of the response, or for tcp, "+
			"to the task's accept. The node is the one that the client has reached.", ofRequests, nil)
)

var (
	ofTask     = []string{"stack", "service", "task", "node"}
	ofRequests = []string{"stack", "service", "version", "node"}
)

func taskCounter(name, help string) family { return counter("task_"+name, help, ofTask...) }

// usage adds what the nodes use that have answered. clusterapi.Usage has left out the tasks and services that no longer
// exist.
func (c *Cluster) usage(out samples) {
	for node, u := range c.Usage.GetNodes() {
		out.add(nodeCPU, u.CpuSeconds, node)
		out.add(nodeCPUs, float64(u.Cpus), node)
		out.add(nodeMemory, float64(u.MemoryTotal), node)
		out.add(nodeMemoryUsed, float64(u.MemoryUsed), node)
		out.add(nodeDisk, float64(u.DiskTotal), node)
		out.add(nodeDiskUsed, float64(u.DiskUsed), node)
		out.add(inFlight, float64(u.InFlight), node)
		for _, c := range u.RuntimeCalls {
			out <- prometheus.MustNewConstSummary(runtimeCalls, c.Count, c.Seconds, nil, node, c.Runtime, c.Call)
		}
		for _, t := range u.Tasks {
			svc := c.View.Service(c.View.Task(t.TaskId).GetServiceId())
			labels := []string{svc.GetStack(), svc.GetName(), t.TaskId, node}
			out.add(taskCPU, t.CpuSeconds, labels...)
			out.add(taskMemory, float64(t.Memory), labels...)
			out.add(processes, float64(t.Processes), labels...)
			out.add(taskRead, float64(t.DiskRead), labels...)
			out.add(taskWritten, float64(t.DiskWritten), labels...)
			if t.Network != nil {
				out.add(received, float64(t.Network.Received), labels...)
				out.add(sent, float64(t.Network.Sent), labels...)
			}
		}
		for _, s := range u.Services {
			svc := c.View.Service(s.Service)
			labels := []string{svc.GetStack(), svc.GetName(), s.Version, node}
			out.add(failures, float64(s.Failures), labels...)
			out <- prometheus.MustNewConstHistogram(
				duration, s.Requests, s.LatencySeconds, buckets(s.Latency), labels...)
		}
	}
}

// Of the buckets of api.TrafficCount, one in four is exported, from 0.8 ms to 26 s: each bound is twice the one before.
const (
	firstBucket = 12
	lastBucket  = 72
	bucketStep  = 4
)

// buckets returns the number of requests by upper bound in seconds, including all faster ones.
func buckets(latency []uint64) map[float64]uint64 {
	all := map[float64]uint64{}
	var sum uint64 // of latency[:next]
	next := 0
	for bound := firstBucket; bound <= lastBucket; bound += bucketStep {
		for ; next <= bound && next < len(latency); next++ {
			sum += latency[next]
		}
		// Duration.Seconds would give labels such as 1.6383999999999999.
		all[float64(api.LatencyBound(bound))/float64(time.Second)] = sum
	}
	return all
}
