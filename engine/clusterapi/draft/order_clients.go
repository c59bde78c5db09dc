package draft

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// A service stops before it is replaced if its stack shows no clients, and evaluation then marks its policies with
// OverlapIfServing. But its clients may be in other stacks, or have its name in their images. So its tasks are asked.

const (
	// observesClients is the command set since which a policy can have OverlapIfServing.
	observesClients = 15
	// clientsTimeout is how long nodes may take to say whether their tasks have clients.
	clientsTimeout = 5 * time.Second
	// clientsReturnWithin is how long a service keeps counting as one with clients, although none has called.
	clientsReturnWithin = time.Hour
	// maxAskedTasks is enough, because a service's clients spread over its tasks.
	maxAskedTasks = 5
)

// chooseOrdersByClients lets the new tasks of a marked service start first if its running ones have clients.
func (b *Builder) chooseOrdersByClients(ctx context.Context, v state.View, old *api.StackSpec, d *Draft) {
	stack := d.Release.Spec
	marked := filter(stack.Services, func(svc *api.ServiceSpec) bool {
		return svc.Update.GetOverlapIfServing() || svc.Rollback.GetOverlapIfServing()
	})
	choices := mapInParallel(marked, func(svc *api.ServiceSpec) orderChoice {
		return b.orderByClients(ctx, v, stack.Name, spec.Find(old.GetServices(), svc.Name), svc)
	})
	for i, svc := range marked {
		svc.Update, svc.Rollback = choices[i].applyTo(svc.Update), choices[i].applyTo(svc.Rollback)
	}
}

type orderChoice struct {
	order     string
	keepsMark bool
}

// applyTo returns a changed copy of a marked policy, and any other as it is.
func (c orderChoice) applyTo(p *api.RolloutPolicy) *api.RolloutPolicy {
	if !p.GetOverlapIfServing() {
		return p
	}
	p = proto.CloneOf(p)
	p.Order, p.OverlapIfServing = c.order, c.keepsMark
	return p
}

// orderByClients chooses for one service. running is nil if it is new.
func (b *Builder) orderByClients(
	ctx context.Context, v state.View, stack string, running, svc *api.ServiceSpec,
) orderChoice {
	// An image's VOLUME or an operator's change may have given it data since it was evaluated.
	canOverlap := spec.WhyExclusive(svc.Task) == "" && len(svc.Task.HostPorts) == 0 && !svc.AtMostOne
	if !canOverlap || v.Cluster().GetVersion() < observesClients {
		return orderChoice{order: api.OrderStopFirst}
	}
	if !isNewVersion(running.GetTask(), svc.Task) { // an unchanged file must plan no change
		for _, p := range []*api.RolloutPolicy{running.Update, running.Rollback} {
			if p.GetOverlapIfServing() {
				return orderChoice{order: p.Order, keepsMark: true}
			}
		}
		return orderChoice{order: api.OrderStopFirst, keepsMark: running.Update.GetOrder() != api.OrderStopFirst}
	}
	service := spec.ServiceID(stack, svc.Name)
	if hadClientsLately(v.Service(service), time.Now()) || b.hasClients(ctx, v, service) {
		return orderChoice{order: api.OrderStartFirst, keepsMark: true}
	}
	return orderChoice{order: api.OrderStopFirst, keepsMark: true}
}

// hadClientsLately reports whether a service's previous tasks had clients, who may not have called since.
func hadClientsLately(svc *api.Service, now time.Time) bool {
	update := svc.GetSpec().GetUpdate()
	hadClients := update.GetOverlapIfServing() && update.Order == api.OrderStartFirst
	return hadClients && now.Sub(svc.UpdatedAt.AsTime()) < clientsReturnWithin
}

// hasClients reports whether a node says that a task of a service has accepted a connection.
func (b *Builder) hasClients(ctx context.Context, v state.View, service string) bool {
	if b.Nodes == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, clientsTimeout)
	defer cancel()
	tasks := filter(v.TasksOf(service), state.IsServingReachable)
	answers := mapInParallel(tasks[:min(len(tasks), maxAskedTasks)], func(t *api.Task) bool {
		b.awaitSession(ctx, v.Node(t.NodeId))
		query := &api.Ask_Clients{Clients: &api.ClientsQuery{Task: t.Id}}
		answer, err := b.Nodes.Ask(ctx, t.NodeId, &api.Ask{What: query})
		return err == nil && answer.HasClients
	})
	return slices.Contains(answers, true)
}
