package manage

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/cmd/internal/load"
	"orch/engine/api"
)

// sample is the answer of nodes at a time in seconds. Node n1 uses a CPU of two, of which its task uses half.
func sample(at float64) *api.GetUsageResponse {
	requests := uint64(100 * at)
	latency := make([]uint64, 20)
	latency[8], latency[19] = requests-requests/50, requests/50
	return &api.GetUsageResponse{Nodes: map[string]*api.NodeUsage{"n1": {
		Time: timestamppb.New(time.Unix(0, int64(at*1e9))), CpuSeconds: at, Cpus: 2,
		MemoryUsed: 3 << 30, MemoryTotal: 8 << 30, DiskUsed: 1 << 30, DiskTotal: 100 << 30,
		Tasks: []*api.TaskUsage{{
			TaskId: "shop/web.1#1", CpuSeconds: at / 2, Memory: 64 << 20, Processes: 3, DiskWritten: uint64(5000 * at),
			Network: &api.NetworkUsage{Received: uint64(2048 * at), Sent: uint64(3e6 * at)},
			Space:   &api.TaskSpace{Log: 20 << 20, Volumes: 2 << 30},
		}},
		Services: []*api.ServiceTraffic{{
			Service: "shop/web", Version: "a", Requests: requests, Failures: requests / 10, Latency: latency,
		}},
	}}}
}

const table = `NODE  CPU %  CPUS  MEM   MEM %  DISK  DISK %  TASKS
n1    50.0   2     3.0G  38     1.0G  1       1

SERVICE   CPU %  MEM  REQUESTS/S  ERRORS %  P99
shop/web  50.0   64M  100         10.0      2.7ms

TASK          NODE  CPU %  MEM  RECV/S  SENT/S  READ/S  WRITE/S  PROCESSES
shop/web.1#1  n1    50.0   64M  2.0K    2.9M    0B      4.9K     3
`

func TestTop(t *testing.T) {
	if got := loadText(load.Between(sample(100), sample(102)), 0, columnsOf("cpu", true)); got != table {
		t.Errorf("got:\n%s", got)
	}
	// The first request, the first sample of a task, and counters that started again at 0.
	before := sample(100)
	before.Nodes["n1"].Tasks, before.Nodes["n1"].Services = nil, nil
	after := sample(2)
	after.Nodes["n1"].Time, after.Nodes["n1"].CpuSeconds = timestamppb.New(time.Unix(102, 0)), 102
	if got := loadText(load.Between(before, after), 0, columnsOf("cpu", true)); got != table {
		t.Errorf("after their start:\n%s", got)
	}
	before = sample(100)
	if got := loadText(load.Between(before, after), 0, columnsOf("cpu", true)); got != table {
		t.Errorf("after a restart:\n%s", got)
	}
	after.Silent = map[string]string{"n2": "it is down"}
	before.Nodes = nil
	const silent = "Node n1 is not shown yet: it has answered only once so far\n" +
		"Node n2 is not responding: it is down\n"
	if got := loadText(load.Between(before, after), 0, topColumns{}); got != silent {
		t.Errorf("got:\n%s", got)
	}
}

func TestTopSaysThatRequestsTimeOut(t *testing.T) {
	before, after := sample(100), sample(102)
	before.Nodes["n1"].Services[0].Abandoned = 10
	after.Nodes["n1"].Services[0].Abandoned = 15
	const notice = "\nERRORS % leaves out requests that timed out: 2.5/s to shop/web.\n"
	if got := loadText(load.Between(before, after), 0, columnsOf("cpu", true)); got != table+notice {
		t.Errorf("got:\n%s", got)
	}
	if got := loadText(load.Between(before, after), 0, columnsOf("disk", false)); strings.Contains(got, notice) {
		t.Errorf("without the table of services:\n%s", got)
	}
}

func TestTopByDisk(t *testing.T) {
	now := sample(102)
	now.Nodes["n1"].Disks = []*api.DiskPoint{
		{Path: "/", Used: 1 << 30, Total: 100 << 30},
		{Path: "/var/lib/docker", Used: 9 << 30, Total: 10 << 30, InodesUsed: 5, InodesTotal: 100},
	}
	const want = `NODE  DISK             USED  SIZE  USED %  INODES %
n1    /var/lib/docker  9.0G  10G   90      5
n1    /                1.0G  100G  1       -

TASK          NODE  CPU %  MEM  RECV/S  SENT/S  READ/S  WRITE/S  LAYER  LOG  VOLUMES
shop/web.1#1  n1    50.0   64M  2.0K    2.9M    0B      4.9K     -      20M  2.0G
`
	if got := loadText(load.Between(sample(100), now), 0, columnsOf("disk", false)); got != want {
		t.Errorf("got:\n%s", got)
	}
}

// Long tables are shortened to what a terminal has room for; short ones are not.
func TestTopFits(t *testing.T) {
	l := &load.Load{Nodes: []*load.Node{{Node: "n1"}}}
	for i := range 50 {
		id := fmt.Sprintf("shop/web.%d#1", i)
		l.Tasks = append(l.Tasks, &load.Task{Task: id, CPU: float64(i % 7), Memory: uint64(i)})
		l.Services = append(l.Services, &load.Service{Service: fmt.Sprintf("shop/s%d", i), Requests: float64(i)})
	}
	sortLoad(l, "memory")
	if l.Tasks[0].Memory != 49 || l.Services[1].Service != "shop/s1" {
		t.Errorf("sorted by memory: %v, %v", l.Tasks[0], l.Services[1])
	}
	l.Tasks[30].Layer, l.Tasks[40].Log = new(uint64(1)), new(uint64(2))
	sortLoad(l, "disk")
	if l.Tasks[0].Log == nil || l.Tasks[1].Layer == nil {
		t.Errorf("sorted by disk: %v, %v", l.Tasks[0], l.Tasks[1])
	}
	sortLoad(l, "name")
	if l.Tasks[2].Task != "shop/web.2#1" {
		t.Errorf("sorted by name: %v", l.Tasks[2])
	}
	sortLoad(l, "requests")
	if l.Services[0].Requests != 49 || l.Tasks[0].CPU != 6 {
		t.Errorf("sorted by requests: %v, %v", l.Services[0], l.Tasks[0])
	}
	for _, room := range []int{23, 40, 200} {
		text := loadText(l, room, topColumns{})
		if n := strings.Count(text, "\n"); n > room || n < min(room-1, 105) || !strings.HasPrefix(text, "NODE") {
			t.Errorf("%d lines in %d:\n%s", n, room, text)
		}
	}
}

func TestLatency(t *testing.T) {
	for seconds, want := range map[float64]string{0.0000953: "95µs", 0.002691: "2.7ms", 1.52: "1.5s", 42.4: "42s"} {
		if got := latency(seconds); got != want {
			t.Errorf("%v: %s, want %s", seconds, got, want)
		}
	}
}
