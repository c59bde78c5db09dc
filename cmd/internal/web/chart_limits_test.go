package web

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

func TestHistoryHasLimitsAndCapacities(t *testing.T) {
	const mib = 1 << 20
	r := fourDays()
	service := &api.ServiceHistory{Total: &api.ServicePoint{Tasks: 3}}
	host := &api.HostHistory{}
	for step, limit := range []uint64{32 * mib, 32 * mib, 64 * mib, 64 * mib} {
		service.Points = append(service.Points, &api.ServicePoint{
			Step: uint32(step), Tasks: 3, TaskMemoryPeak: 30 * mib, TaskMemoryLimit: limit,
		})
		host.Points = append(host.Points, &api.HostPoint{
			Step: uint32(step), Seconds: 1, Disks: []*api.DiskPoint{{Path: "/", Used: 30 * mib, Total: limit}},
		})
	}
	r.Services = []*api.ServiceHistory{service}
	r.Nodes = []*api.HostHistory{host}
	const doubled = `<path class="limit" d="M12.5 50.0h0H37.5V50.0H62.5V0.0H87.5V0.0"`
	p := stackPage{T: t}
	p.has(renderHistory(t, r, serviceHistoryCharts), doubled, ">limit 64 MiB<")
	p.has(renderHistory(t, r, hostHistoryCharts), doubled, ">capacity 64 MiB<")
}

func TestLastHourOfANodeHasItsCapacity(t *testing.T) {
	_, cs := overviewState(t, newAdminCluster())
	usage := &api.NodeUsage{MemoryTotal: 4 << 30, History: &api.UsageHistory{
		Until: timestamppb.New(cs.at.Add(-time.Minute)), Interval: durationpb.New(15 * time.Second),
		Cpus: []float32{1, 1}, Memory: []uint64{2 << 30, 2 << 30},
	}}
	response := &api.GetUsageResponse{Nodes: map[string]*api.NodeUsage{"n1": usage}}
	page := cs.nodeCharts(cs.nodeNamed("n1"), recent[api.GetUsageResponse]{response: response, at: cs.at}).Render()
	stackPage{T: t}.has(page, ">capacity 4 GiB<", `<path class="limit"`)
}

func TestLastHourHasTheMemoryLimit(t *testing.T) {
	const mib = 1 << 20
	c := newServiceCluster(2)
	c.details = &api.InspectServiceResponse{Service: &api.Service{
		Version: "new", Spec: &api.ServiceSpec{Task: &api.TaskSpec{Resources: &api.Resources{MemoryLimit: 64 * mib}}},
	}}
	now := timestamppb.Now()
	node := &api.NodeUsage{}
	for i, memory := range []uint64{60 * mib, 4 * mib} {
		c.tasks[i].Version = "new"
		node.Tasks = append(node.Tasks, &api.TaskUsage{TaskId: c.tasks[i].Id, History: &api.UsageHistory{
			Until: now, Interval: durationpb.New(15 * time.Second), Cpus: []float32{0}, Memory: []uint64{memory},
		}})
	}
	c.usage = &api.GetUsageResponse{Nodes: map[string]*api.NodeUsage{"n": node}}
	p := stackPage{T: t}
	// The mean alone would hide that one task is about to reach the limit.
	p.has(c.text(t, "/service/shop/web"), ">limit 64 MiB<", "highest task 60 MiB at most")
	p.has(c.text(t, pathOf("task", c.tasks[0].Id)), ">limit 64 MiB<", "!highest task")

	c.tasks[0].Version = "old" // its limit may be another one
	p.has(c.text(t, "/service/shop/web"), "!limit 64 MiB")
	p.has(c.text(t, pathOf("task", c.tasks[0].Id)), "!limit 64 MiB")
}
