package dispatch

import (
	"slices"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"orch/engine/api"
	"orch/engine/api/packed"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
)

// mirror is a minimal agent: it applies what it receives.
type mirror struct {
	networks     map[string]*api.EndpointNetwork
	nodes        map[string]*api.EndpointNode
	endpoints    map[string]*api.Endpoint
	services     map[string]*api.EndpointService
	certificates map[string]*api.NameCertificate
	routing      *api.EndpointRouting
}

func (m *mirror) take(e *api.Endpoints) {
	if e.Full {
		old, kept := *m, e.Kept
		*m = mirror{
			nodes: old.nodes, networks: map[string]*api.EndpointNetwork{}, endpoints: map[string]*api.Endpoint{},
			services: map[string]*api.EndpointService{}, certificates: map[string]*api.NameCertificate{},
		}
		for id, x := range old.services {
			if slices.Contains(kept.GetServices(), id) {
				m.services[id] = x
			}
		}
		for id, x := range old.endpoints {
			if slices.Contains(kept.GetServices(), x.ServiceId) {
				m.endpoints[id] = x
			}
		}
		if kept.GetNetworks() {
			m.networks = old.networks
		}
		if kept.GetRouting() {
			m.routing, m.certificates = old.routing, old.certificates
		}
	}
	if e.Routing != nil {
		m.routing = e.Routing
	}
	for _, x := range e.Certificates {
		m.certificates[x.Name] = x
	}
	for _, name := range e.RemovedCertificates {
		delete(m.certificates, name)
	}
	for _, x := range e.Services {
		m.services[x.Id] = x
	}
	for _, id := range e.RemovedServices {
		delete(m.services, id)
	}
	for _, x := range e.Endpoints {
		m.endpoints[x.TaskId] = x
	}
	for _, id := range e.RemovedEndpoints {
		delete(m.endpoints, id)
	}
	for _, x := range e.Networks {
		m.networks[x.Id] = x
	}
	for _, id := range e.RemovedNetworks {
		delete(m.networks, id)
	}
	if e.NodesChanged {
		m.nodes = map[string]*api.EndpointNode{}
	}
	for _, n := range e.Nodes {
		m.nodes[n.Id] = n
	}
}

// equals fails unless two mirrors have the same rows.
func (m *mirror) equals(t *rapid.T, want *mirror) {
	same(t, m.nodes, want.nodes)
	same(t, m.networks, want.networks)
	same(t, m.endpoints, want.endpoints)
	same(t, m.services, want.services)
	same(t, m.certificates, want.certificates)
	require.True(t, proto.Equal(m.routing, want.routing), "routing")
}

// fed is a simulated cluster with a feed.
type fed struct {
	*simulate.World
	*feed
	t       require.TestingT
	changes []state.Change // that the feed hasn't seen
	mirrors map[string]*mirror
}

func newFed(t require.TestingT, nodes ...string) *fed {
	f := &fed{World: simtest.New(), t: t, mirrors: map[string]*mirror{}}
	open := func(name string, sealed []byte) ([]byte, error) { return []byte(name + string(sealed)), nil }
	f.feed = newFeed(builder{view: f.State.View(), open: open})
	f.Committed = func(v state.View, deltas []state.Delta) error {
		f.changes = append(f.changes, state.Change{Index: v.Index(), Deltas: deltas})
		return nil
	}
	for _, id := range nodes {
		require.NoError(t, f.NodeUp(&api.Node{Id: id}))
		f.subscribe(&subscriber{node: id, readsPacked: id != "a"})
		f.mirrors[id] = &mirror{}
	}
	return f
}

// round passes the first n changes to the feed, and its updates to the mirrors. It returns the updates.
func (f *fed) round(n int) map[string]*api.Endpoints {
	f.advance(f.State.View(), f.changes[:n])
	f.changes = f.changes[n:]
	all := map[string]*api.Endpoints{}
	for node, frames := range f.takeUpdates() {
		m, err := packed.Unpack(packed.Join(frames))
		require.NoError(f.t, err)
		all[node] = m.GetEndpoints()
		f.mirrors[node].take(all[node])
	}
	return all
}

func (f *fed) settle() map[string]*api.Endpoints {
	require.NoError(f.t, f.Advance(time.Minute))
	return f.round(len(f.changes))
}

// deploy releases a stack with the networks x and y.
func (f *fed) deploy(stack string, services ...*api.ServiceSpec) {
	networks := []*api.NetworkSpec{{Name: "x"}, {Name: "y"}}
	_, err := f.Apply(&api.StackSpec{Name: stack, Networks: networks, Services: services}, "run")
	require.NoError(f.t, err)
}

// service returns one of containers on a network, or of processes for "", whose tasks run on a node; "": any.
func service(name, network, node string) *api.ServiceSpec {
	svc := &api.ServiceSpec{
		Name: name, Mode: api.ModeReplicated, Replicas: 1, Ports: []*api.PortSpec{{Target: 80}},
		Task: &api.TaskSpec{Runtime: api.RuntimeProcess, Command: []string{"true"}}, Update: &api.RolloutPolicy{},
	}
	if network != "" {
		svc.Task = &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "v1", Networks: []string{network}}
	}
	if node != "" {
		svc.Placement = &api.Placement{Constraints: []string{"node.id == " + node}}
	}
	return svc
}

// label sets whether a node serves routes.
func (f *fed) label(node, edge string) {
	n := proto.CloneOf(f.State.View().Node(node))
	n.Labels = map[string]string{"edge": edge}
	_, err := f.Propose(&api.Command{Kind: &api.Command_PutNode{PutNode: n}})
	require.NoError(f.t, err)
}
