package worker

import (
	"context"
	"sync"
	"time"

	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/wake"
)

// Finder is a Runtime whose tasks can be found among the processes of the host while it doesn't answer.
type Finder interface {
	// Find returns the id of the first process of the task with a RuntimeID, or 0 if that has ended or isn't visible on
	// this host. pid is the id that it had, or 0 if that is unknown.
	Find(runtimeID string, pid int) int
}

// witness collects the signs of one task during an outage.
type witness struct {
	started   bool // the task had started when the outage began; otherwise it gives no signs
	finder    Finder
	runtimeID string
	pid       int // 0: none was found
	died      bool
	checks    sync.WaitGroup
	hasResult wake.Signal // a check has reported

	mu      sync.Mutex
	results [checkKinds]Health
}

// newWitness looks for the task's process, and runs its HTTP and TCP checks until ctx ends.
func (a *actor) newWitness(ctx context.Context) *witness {
	a.mu.Lock()
	status, pid := a.status, a.processes.PID
	a.mu.Unlock()
	w := &witness{started: hasStarted(status), runtimeID: status.RuntimeId}
	if !w.started {
		return w
	}
	w.finder, _ = a.runtime.(*timed).Runtime.(Finder)
	if w.finder != nil && w.runtimeID != "" {
		w.pid = w.finder.Find(w.runtimeID, pid)
	}
	hasChecks := false
	checks := [checkKinds]*api.HealthCheck{readinessCheck: a.t.Spec.Health, livenessCheck: a.t.Spec.Liveness}
	for kind := range checkKinds {
		check := checks[kind]
		usesNetwork := check.GetType() == api.HealthHTTP || check.GetType() == api.HealthTCP
		if usesNetwork && status.Address != "" { // a command would need the runtime
			hasChecks = true
			w.checks.Go(func() { w.runCheck(ctx, a, kind, check, status) })
		}
	}
	// Without a process, only a check can show that the task runs. Reporting before its first result would take a task
	// that serves out of rotation.
	if hasChecks && w.pid == 0 {
		select {
		case <-w.hasResult.C():
		case <-ctx.Done():
		case <-time.After(firstResultTimeout):
		}
	}
	return w
}

// firstResultTimeout is how long a check may delay the first report of an outage.
const firstResultTimeout = time.Second

// runCheck runs one check until ctx ends. status is the task's last one before the outage.
func (w *witness) runCheck(
	ctx context.Context, a *actor, kind checkKind, check *api.HealthCheck, status *api.TaskStatus,
) {
	check = afterPass(check, kind == readinessCheck && status.Ready)
	check = sinceStart(check, status.StartedAt.AsTime())
	a.check(ctx, check, status.Address, nil, func(h Health) {
		if kind == readinessCheck {
			a.applyReadiness(h) // the actor runs no check while it waits for Inspect
		}
		w.mu.Lock()
		w.results[kind] = h
		w.mu.Unlock()
		w.hasResult.Set()
		a.outageChanged.Set()
	})
}

// collectSigns looks for the task's process again, and adds the latest results of its checks.
func (w *witness) collectSigns() task.Signs {
	if !w.died && w.pid != 0 {
		w.died = w.finder.Find(w.runtimeID, w.pid) == 0
	}
	s := task.Signs{Alive: w.pid != 0 && !w.died, Died: w.died}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, h := range w.results {
		s.Answers = s.Answers || h.Healthy
		s.Fails = s.Fails || h.GivenUp
	}
	return s
}
