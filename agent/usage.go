package agent

import (
	"context"
	"time"

	"orch/agent/usage"
	"orch/engine/api"
)

// totalsTimeout is how long the proxy may take to count its requests. Without them, the rest is still worth an answer.
const totalsTimeout = 500 * time.Millisecond

// reportUsage returns what this node and its tasks use, with the last hour's if that was asked for.
func (a *Agent) reportUsage(ctx context.Context, q *api.UsageQuery) (*api.NodeUsage, error) {
	u, err := a.usedNow()
	if err != nil {
		return nil, err
	}
	totals := a.totals(ctx)
	u.Services = totals.GetServices()
	u.InFlight = totals.GetInFlight()
	u.RuntimeCalls = a.worker.RuntimeCalls()
	a.mu.Lock()
	u.Disks = a.disks
	a.mu.Unlock()
	usage.Filter(u, q)
	spaces := a.space.Tasks()
	for _, t := range u.Tasks {
		t.Space = spaces[t.TaskId]
	}
	if q.History {
		a.lastHour.Fill(u)
		u.Traffic = a.lastHour.Traffic(q)
	}
	return u, nil
}

// totals returns the proxy's counters, or nil if they are unavailable.
func (a *Agent) totals(ctx context.Context) *api.TotalsResponse {
	ctx, cancel := context.WithTimeout(ctx, totalsTimeout)
	defer cancel()
	totals, err := a.plane.Totals(ctx)
	if err != nil {
		a.cfg.Logger.Debug("the proxy doesn't return its requests", "error", err)
	}
	return totals
}

func (a *Agent) usedNow() (*api.NodeUsage, error) {
	u, err := a.usage.Node(a.cfg.Dir)
	if err == nil {
		u.Tasks = a.usage.Tasks(a.worker.Processes())
	}
	return u, err
}

// recordUsage records what this node and its tasks use, and the node's traffic, until ctx ends.
func (a *Agent) recordUsage(ctx context.Context) {
	a.lastHour.StartedAt = a.worker.StartedAt
	defer a.history.Close()
	r := recording{began: time.Now()}
	ticker := time.NewTicker(usage.Interval) // pauses would drift by the time that each sample takes
	defer ticker.Stop()
	for failed := false; ; {
		u, err := a.usedNow()
		if err == nil {
			a.record(ctx, &r, u)
		} else if !failed {
			a.cfg.Logger.Warn("cannot record what this host uses", "error", err)
		}
		failed = err != nil
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}
