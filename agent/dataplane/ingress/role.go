package ingress

import (
	"context"
	"slices"
	"time"

	"orch/engine/api"
)

// roleHold replaces holdTimeout for a port with a role. It bridges a switchover, while a failover may take much longer
// than a client without a timeout should hang.
const roleHold = 3 * time.Second

// tenure is the time during which a task has the role of a port.
type tenure struct {
	ctx context.Context
	end context.CancelFunc
}

// setTenures ends the tenures of the tasks that a route no longer has, and starts them for new ones; b.mu is held.
// r is nil if the port is no longer published.
func (b *backend) setTenures(r *api.Route) {
	b.forRole.Store(r.GetForRole())
	if !r.GetForRole() && len(b.tenures) == 0 {
		return
	}
	tasks := slices.Clone(r.GetKept()) // these get no new connections, but keep their open ones
	for _, t := range r.GetTargets() {
		tasks = append(tasks, t.TaskId)
	}
	for task, t := range b.tenures {
		if !slices.Contains(tasks, task) {
			t.end()
			delete(b.tenures, task)
		}
	}
	for _, task := range tasks {
		if _, has := b.tenures[task]; !has && r.GetForRole() {
			ctx, end := context.WithCancel(context.Background())
			b.tenures[task] = tenure{ctx, end}
		}
	}
}

// tenureOf returns a context that ends when a target loses the port's role, or nil if the port has no role.
func (b *backend) tenureOf(target *api.Target) context.Context {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.forRole.Load() {
		return nil
	}
	if t, has := b.tenures[target.TaskId]; has {
		return t.ctx
	}
	// The task has lost the role since it was picked.
	over, end := context.WithCancel(context.Background())
	end()
	return over
}
