package dispatch

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// topic names a part of the endpoint table. A service is in several topics, with all of its tasks. A node gets the
// topics that it needs.
type topic struct {
	kind topicKind
	id   string // of the network or stack
}

type topicKind uint8

const (
	clusterTopic topicKind = iota // for all nodes: networks, and services with published ports
	routesTopic                   // for nodes that serve routes: services with routes, certificates and settings
	networkTopic                  // for nodes with a task on the network: its services
	stackTopic                    // for nodes that reach a stack without a network, as processes do: its services
)

// hasServiceRow reports whether the table has a row for a service, which may be nil: it has ports or addresses, or
// comes from a Compose project. A project's job has neither ports nor addresses, but its row tells nodes which names
// its tasks resolve.
func hasServiceRow(svc *api.Service) bool {
	return len(svc.GetSpec().GetPorts())+len(svc.GetAddresses()) > 0 || svc.GetSpec().GetComposeProject() != ""
}

// topicsOf returns the topics of a service. The spec from its last successful rollout (StableSpec) counts, too: if an
// update closes a port, connections through that port are still in flight.
func topicsOf(svc *api.Service) []topic {
	all := privateTopics(svc.Id, svc.Addresses)
	for _, s := range []*api.ServiceSpec{svc.Spec, svc.StableSpec} {
		if slices.ContainsFunc(s.GetPorts(), isPublishedOnAllNodes) {
			all = append(all, topic{kind: clusterTopic})
		}
		if len(s.GetRoutes()) > 0 {
			all = append(all, topic{kind: routesTopic})
		}
	}
	return all
}

func isPublishedOnAllNodes(p *api.PortSpec) bool { return p.Publish > 0 && p.Mode != api.PortHost }

// privateTopics returns networkTopics, and the topic of the service's stack.
func privateTopics(service string, addresses map[string]string) []topic {
	stack, _ := spec.SplitServiceID(service)
	return append(networkTopics(service, addresses), topic{stackTopic, stack})
}

// networkTopics returns the topics of the networks in which a service, or one of its tasks, has addresses.
func networkTopics(service string, addresses map[string]string) (all []topic) {
	stack, _ := spec.SplitServiceID(service)
	for name := range addresses {
		all = append(all, topic{networkTopic, state.NetworkID(stack, name)})
	}
	return all
}

// topicsForTask returns the topics that the node of a task needs.
func (f *feed) topicsForTask(t *api.Task) []topic {
	all := networkTopics(t.ServiceId, t.Addresses)
	// A process, or a container without addresses, reaches services without a network.
	if len(all) == 0 || f.view.Version(t.ServiceId, t.Version).GetTask().GetRuntime() == api.RuntimeProcess {
		stack, _ := spec.SplitServiceID(t.ServiceId)
		all = append(all, f.stackTopics(stack)...)
	}
	return all
}

// stackTopics returns the topics of a stack, and of those that its kept releases refer to. They are cached until
// one of the stack's releases is created or deleted.
func (f *feed) stackTopics(stack string) []topic {
	if all := f.stackTopicsCache[stack]; all != nil {
		return all
	}
	all := []topic{{stackTopic, stack}}
	for _, r := range f.view.Releases(stack) {
		for _, service := range spec.ReferredTo(r.Spec) {
			if other, _ := spec.SplitServiceID(service); !slices.Contains(all, topic{stackTopic, other}) {
				all = append(all, topic{stackTopic, other})
			}
		}
	}
	f.stackTopicsCache[stack] = all
	return all
}

// topicsForNode returns all topics that a node with these tasks needs.
func (f *feed) topicsForNode(s *subscriber, tasks []*api.Task) map[topic]bool {
	all := map[topic]bool{{kind: clusterTopic}: true}
	if s.variant.servesRoutes {
		all[topic{kind: routesTopic}] = true
	}
	for _, stack := range s.probedStacks {
		all[topic{stackTopic, stack}] = true
	}
	for _, t := range tasks {
		if state.Live(t) {
			for _, needed := range f.topicsForTask(t) {
				all[needed] = true
			}
		}
	}
	return all
}

// updateNeeds records how a change of the state affects what nodes need of the table.
func (f *feed) updateNeeds(d state.Delta) {
	switch changed := rowOf(d).(type) {
	case *api.Task:
		before, after := beforeAndAfter[*api.Task](d)
		isNewOnNode := before.GetNodeId() != after.GetNodeId()
		// A config that a running task reloads may refer to a further stack. A revision that changes is replaced.
		hasNewRevision := before.GetRevision() != after.GetRevision()
		if after != nil && (isNewOnNode || hasNewRevision) {
			f.scheduleTopicsFor(after)
		}
	case *api.Release:
		if isCreatedOrDeleted(d) { // the stack may refer to other stacks now
			delete(f.stackTopicsCache, changed.Stack)
		}
	case *api.Node:
		// Its variant changes if it starts or stops serving routes, is upgraded, or is drained.
		if s := f.subscribers[changed.Id]; s != nil && s.variant != variantOf(changed) {
			f.scheduleFullUpdate(s)
		}
	}
}

// scheduleTopicsFor adds the topics that a task's node lacks for it to the node's next update.
func (f *feed) scheduleTopicsFor(t *api.Task) {
	s := f.subscribers[t.NodeId]
	if s == nil {
		return // the task has no node yet, or its node will get a full update when it connects
	}
	for _, needed := range f.topicsForTask(t) {
		if !s.topics[needed] {
			s.next.newTopics = append(s.next.newTopics, needed)
			f.recipients[s] = true
		}
	}
}
