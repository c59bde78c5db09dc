package render

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/wait"
	"orch/engine/api"
	"orch/engine/verdict"
)

const (
	// restartTimeout is how long a command waits for the tasks that restart as a side effect of it.
	restartTimeout  = 2 * time.Minute
	restartInterval = 200 * time.Millisecond
	// reactionTime is how long the leader gets to act on a command before a fault is believed. Until its next pass, a
	// task still has its earlier wait, such as for the missing data that the command has just replaced.
	reactionTime = time.Second
)

// serviceHealth is the health of the services that a command waits for.
type serviceHealth struct {
	starting []string // describes those whose tasks are on their way
	faulty   []string // describes those that waiting won't help
	err      error
}

// AwaitServices waits until some services are healthy or have a fault, for at most restartTimeout or a shorter timeout
// (0: none). ids names services or whole stacks. The command that has restarted their tasks has done its own work, so
// a service that isn't healthy only gets a warning, and the only error is that of an interrupt.
func AwaitServices(
	ctx context.Context, client clients.Cluster, ids []string, timeout time.Duration, progress io.Writer,
) error {
	if len(ids) == 0 {
		return nil
	}
	begin := time.Now()
	isOver := func(h *serviceHealth) bool {
		mayBeOutdated := len(h.faulty) > 0 && time.Since(begin) < reactionTime
		return h.err == nil && len(h.starting) == 0 && !mayBeOutdated
	}
	last, err := wait.Until(ctx, wait.Config[*serviceHealth]{
		Source: wait.Poll(restartInterval, func(ctx context.Context) *serviceHealth {
			r, err := clients.Call(ctx, client.ListStacks, &api.ListStacksRequest{})
			if err != nil {
				return &serviceHealth{err: err}
			}
			return healthOfServices(r.Stacks, ids)
		}),
		Goal:    isOver,
		Timeout: wait.AtMost(timeout, restartTimeout),
		Refresh: wait.Lines(progress, (*serviceHealth).pending),
	})
	if ctx.Err() != nil {
		return ctx.Err()
	}
	last = cmp.Or(last, &serviceHealth{err: err})
	if last.err != nil {
		fmt.Fprintln(progress, withReason("Warning: cannot check that the tasks are ready", clients.Explain(last.err)))
	}
	for _, text := range slices.Concat(last.faulty, last.starting) {
		fmt.Fprintln(progress, "Warning: "+text)
	}
	return nil
}

func healthOfServices(stacks []*api.StackStatus, ids []string) *serviceHealth {
	h := &serviceHealth{}
	for _, stack := range stacks {
		for _, svc := range stack.Services {
			id := stack.Stack + "/" + svc.Name
			isNamed := slices.Contains(ids, id) || slices.Contains(ids, stack.Stack)
			if isNamed && svc.Mode != api.ModeJob {
				h.add(id, verdict.OfService(stack, svc))
			}
		}
	}
	return h
}

func (h *serviceHealth) add(id string, v verdict.Verdict) {
	if v.IsHealthy() {
		return
	}
	text := withReason(id+" is "+verdict.HealthWords(v.Health.State), verdict.Describe(v.Health.Cause))
	if v.HasFault() {
		h.faulty = append(h.faulty, text)
	} else {
		h.starting = append(h.starting, text)
	}
}

func (h *serviceHealth) pending() string {
	if h.err != nil {
		return withReason("Waiting for the cluster", clients.Explain(h.err))
	}
	if len(h.starting) == 0 {
		return "" // its faults may be outdated
	}
	return "Waiting while " + strings.Join(h.starting, "; ")
}

// ServicesOfSlots returns the id of each slot's service.
func ServicesOfSlots(slots []string) (ids []string) {
	for _, slot := range slots {
		id, _, _ := strings.Cut(slot, ".")
		ids = append(ids, id)
	}
	return ids
}
