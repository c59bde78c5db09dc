package endpoints

import (
	"cmp"
	"maps"
	"slices"

	"orch/agent/dataplane/nat"
	"orch/engine/api"
)

// index holds endpoints by a key, sorted by task id.
type index map[string][]*api.Endpoint

func (x index) search(key, task string) (at int, found bool) {
	return slices.BinarySearchFunc(x[key], task, func(e *api.Endpoint, id string) int {
		return cmp.Compare(e.TaskId, id)
	})
}

// put adds an endpoint, or replaces that of the same task.
func (x index) put(key string, e *api.Endpoint) {
	if at, found := x.search(key, e.TaskId); found {
		x[key][at] = e
	} else {
		x[key] = slices.Insert(x[key], at, e)
	}
}

func (x index) remove(key, task string) {
	if at, found := x.search(key, task); found {
		x[key] = slices.Delete(x[key], at, at+1)
	}
	if len(x[key]) == 0 {
		delete(x, key)
	}
}

func (t *table) putEndpoint(e *api.Endpoint) {
	if old := t.endpoints[e.TaskId]; old != nil && old.NodeId != e.NodeId { // ids of tasks are reused
		t.byNode.remove(old.NodeId, e.TaskId)
	}
	t.endpoints[e.TaskId] = e
	t.byService.put(e.ServiceId, e)
	t.byNode.put(e.NodeId, e)
}

func (t *table) removeEndpoint(task string) {
	if e := t.endpoints[task]; e != nil {
		delete(t.endpoints, task)
		t.byService.remove(e.ServiceId, task)
		t.byNode.remove(e.NodeId, task)
	}
}

// peers is how one node reaches all others. It is never changed, but computed again when nodes change.
type peers struct {
	of        string            // node id
	relays    map[string]string // see nat.Nodes.Relays
	sorted    []*api.RelayNode  // the same, by id
	acrossNAT []string          // ids
	forwarded []string          // see nat.Nodes.Forwarded
}

func (t *table) peersOf(node string) *peers {
	if t.peers != nil && t.peers.of == node {
		return t.peers
	}
	p := &peers{of: node, relays: t.nodes.Relays(node), forwarded: t.nodes.Forwarded(t.nodes[node])}
	for _, id := range slices.Sorted(maps.Keys(t.nodes)) {
		p.sorted = append(p.sorted, &api.RelayNode{Id: id, Relay: p.relays[id]})
		if nat.IsBetween(t.nodes[node], t.nodes[id]) {
			p.acrossNAT = append(p.acrossNAT, id)
		}
	}
	t.peers = p
	return p
}
