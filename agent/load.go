package agent

import (
	"context"
	"maps"
	"strings"
	"time"

	"orch/agent/task"
	"orch/engine/api"
)

// loadTimeout is how long the proxy may take to report its load. The leader asks again after api.LoadInterval.
const loadTimeout = time.Second

// load returns the load on some services with autoscale, and the CPU time of their tasks on this node.
func (a *Agent) load(ctx context.Context, q *api.LoadQuery) (*api.LoadReport, error) {
	ctx, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	services, err := a.plane.Load(ctx, q)
	if err != nil {
		return nil, err
	}
	report := &api.LoadReport{Services: services}
	for _, t := range a.cpu.Tasks(ofServices(a.worker.Processes(), q.Services)) {
		report.Tasks = append(report.Tasks, &api.TaskCpu{TaskId: t.TaskId, Seconds: t.CpuSeconds})
	}
	for _, id := range q.Services {
		if a.tunnels.IsEntered(id) {
			report.Entered = append(report.Entered, id)
		}
	}
	return report, nil
}

// ofServices removes the tasks of other services than those given by id.
func ofServices(tasks map[string][]task.Processes, services []string) map[string][]task.Processes {
	wanted := make(map[string]bool, len(services))
	for _, id := range services {
		wanted[id] = true
	}
	maps.DeleteFunc(tasks, func(id string, _ []task.Processes) bool {
		service, _, _ := strings.Cut(id, ".") // "shop/web.1#3"
		return !wanted[service]
	})
	return tasks
}
