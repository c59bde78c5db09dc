package dispatch

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"pgregory.net/rapid"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/spec"
	"orch/engine/state"
)

// reaches reports, without topics, whether a node can send traffic to a service.
func reaches(v state.View, node string, svc *api.Service) bool {
	if len(svc.Spec.Ports) > 0 && svc.Spec.Ports[0].Publish > 0 ||
		len(svc.Spec.Routes) > 0 && api.ServesRoutes(v.Node(node).Labels) {
		return true
	}
	if api.ServesRoutes(v.Node(node).Labels) && slices.ContainsFunc(v.Services(), func(o *api.Service) bool {
		return slices.Contains(spec.AuthServices(o.Stack, o.Spec), svc.Id)
	}) {
		return true
	}
	return slices.ContainsFunc(v.TasksOn(node), func(own *api.Task) bool {
		shares := len(own.Addresses) == 0
		for network := range own.Addresses {
			shares = shares || svc.Addresses[network] != "" || slices.ContainsFunc(v.TasksOf(svc.Id),
				func(t *api.Task) bool { return state.Listed(t) && t.Addresses[network] != "" })
		}
		return shares && state.Live(own) && strings.HasPrefix(own.Id, svc.Stack+"/")
	})
}

// check fails unless a node has all rows that it needs, and no outdated ones.
func (f *fed) check(t *rapid.T, node string) {
	v, got := f.State.View(), f.mirrors[node]
	variant := variantOf(v.Node(node))
	var rows []rowKey
	for _, n := range v.Networks() {
		rows = append(rows, rowKey{networkRow, n.Id})
	}
	if variant.servesRoutes {
		rows = append(rows, rowKey{kind: routingRow})
		for _, c := range v.Certificates() {
			rows = append(rows, rowKey{certificateRow, c.Name})
		}
	}
	for _, svc := range v.Services() {
		if reaches(v, node, svc) || got.services[svc.Id] != nil {
			rows = append(rows, rowKey{serviceRow, svc.Id})
			for _, task := range v.TasksOf(svc.Id) {
				rows = append(rows, rowKey{taskRow, task.Id})
			}
		}
	}
	for id := range got.endpoints {
		rows = append(rows, rowKey{taskRow, id})
	}
	want, m := &mirror{}, f.buildRows(rows...)
	if m.Routing != nil {
		m.Routing.Draining = v.Node(node).Availability == api.NodeDrain
	}
	for _, s := range m.Services {
		limitRoutes(s, variant)
	}
	m.Full, m.NodesChanged = true, true
	for _, n := range f.nodes.all {
		m.Nodes = append(m.Nodes, n.node)
	}
	want.take(m)
	got.equals(t, want)
}

// randomService returns a service. With isSharedHost, its route is the one that the services of its stack pass around.
func randomService(t *rapid.T, name string, port uint32, isSharedHost bool) *api.ServiceSpec {
	svc := service(name, rapid.SampledFrom([]string{"x", "y", ""}).Draw(t, "network"), "")
	svc.Replicas = rapid.Int32Range(0, 2).Draw(t, "replicas")
	reachedBy := rapid.IntRange(0, 4).Draw(t, "reached by")
	if isSharedHost {
		reachedBy = 3
	}
	switch reachedBy {
	case 2:
		svc.Ports[0].Publish = port
	case 3:
		svc.Routes = []*api.RouteSpec{{Host: fmt.Sprint("h", port, ".test"), Path: "/", Port: 80, Tls: api.TLSOff}}
		if rapid.Bool().Draw(t, "in both stacks") {
			svc.Routes[0].Host = name + ".test"
			svc.Routes[0].TakeOver = rapid.SampledFrom([]string{"", fmt.Sprint("s", 1-port%2)}).Draw(t, "take over")
		}
		if isSharedHost {
			svc.Routes[0].Host = fmt.Sprint("moving", port%2, ".test")
		}
		if rapid.Bool().Draw(t, "forward_auth") { // to the other stack, which may not exist yet
			svc.Routes[0].ForwardAuth = &api.ForwardAuth{
				Service: fmt.Sprintf("s%d/db", 1-port%2), Port: 80, Path: "/", Timeout: durationpb.New(time.Second),
			}
		}
	case 4:
		svc.Ports = nil
	}
	return svc
}

// same reports whether two tables have the same rows.
func same[T proto.Message](t *rapid.T, got, want map[string]T) {
	if len(got) != len(want) {
		t.Fatalf("got %v, want %v", got, want)
	}
	for id, row := range want {
		if !proto.Equal(row, got[id]) {
			t.Fatalf("%s: got %v, want %v", id, got[id], row)
		}
	}
}

// disturb makes a random change of the state.
func (f *fed) disturb(t *rapid.T, node string) {
	n := rapid.Uint32Range(0, 1).Draw(t, "stack")
	stack, v := fmt.Sprint("s", n), f.State.View()
	switch rapid.IntRange(0, 8).Draw(t, "what") {
	case 0, 1:
		job := service("job", "x", "")
		job.Mode, job.Replicas, job.Ports, job.Update, job.Job = api.ModeJob, 0, nil, nil, &api.JobPolicy{}
		routed := rapid.SampledFrom([]string{"", "web", "db"}).Draw(t, "has the stack's host")
		all := []*api.ServiceSpec{
			randomService(t, "web", 8080+n, routed == "web"), randomService(t, "db", 9090+n, routed == "db"), job,
		}
		f.deploy(stack, all[:rapid.IntRange(1, 3).Draw(t, "services")]...)
	case 2:
		for _, task := range v.TasksOn(node) {
			f.EndTask(task.Id, "it broke")
		}
	case 3:
		for _, task := range v.TasksOn(node) {
			if f.SetReady(task.Id, rapid.Bool().Draw(t, "ready")); rapid.Bool().Draw(t, "slow") {
				f.SetSlow(task.Id)
			}
		}
	case 4:
		if v.Stack(stack) != nil {
			action := rapid.SampledFrom([]string{"stop", "start", "remove"}).Draw(t, "action")
			require.NoError(t, f.SetStack(stack, action))
		}
	case 5:
		name := rapid.SampledFrom([]string{"a.test", "b.test"}).Draw(t, "host")
		c := &api.Certificate{Name: name, Epoch: f.State.View().Certificate(name).GetEpoch(), Key: []byte("k")}
		if rapid.Bool().Draw(t, "issued") {
			c.Chain = [][]byte{{byte(c.Epoch)}}
		}
		if rapid.Bool().Draw(t, "ordered") {
			kinds := []string{api.ChallengeHTTP, api.ChallengeDNS}
			c.Order = &api.CertificateOrder{Token: "t", Authorization: "t.k"}
			c.Order.Challenge = rapid.SampledFrom(kinds).Draw(t, "challenge")
		}
		if rapid.Bool().Draw(t, "unused") {
			c.UnusedSince = timestamppb.Now()
		}
		certify := &api.Certify{Certificate: c, Remove: rapid.Bool().Draw(t, "remove")}
		if _, err := f.Propose(&api.Command{Kind: &api.Command_Certify{Certify: certify}}); err != nil {
			t.Fatal(err)
		}
	case 6:
		s := &api.RouteSettings{Epoch: f.State.View().RouteSettings().GetEpoch()}
		s.HttpPort = rapid.Uint32Range(0, 2).Draw(t, "port")
		_, err := f.Propose(&api.Command{Kind: &api.Command_PutRouteSettings{PutRouteSettings: s}})
		if err != nil {
			t.Fatal(err)
		}
	case 7:
		k := &api.TicketKeys{Epoch: f.State.View().TicketKeys().GetEpoch()}
		for range rapid.IntRange(0, 3).Draw(t, "keys") {
			k.Keys = append(k.Keys, []byte{byte(k.Epoch), byte(len(k.Keys))})
		}
		_, err := f.Propose(&api.Command{Kind: &api.Command_PutTicketKeys{PutTicketKeys: k}})
		if err != nil {
			t.Fatal(err)
		}
	case 8:
		f.label(node, rapid.SampledFrom([]string{"no", "yes"}).Draw(t, "edge"))
	}
}

// Each node has all that it needs and nothing outdated, however changes are cut into rounds.
func TestNodesHaveWhatTheyNeed(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		ids := []string{"a", "b", "c", "d"}
		w := newFed(t, ids...)
		for range rapid.IntRange(1, 25).Draw(t, "steps") {
			node, v := rapid.SampledFrom(ids).Draw(t, "node"), w.State.View()
			switch rapid.IntRange(0, 11).Draw(t, "event") {
			default:
				w.disturb(t, node)
			case 9:
				w.subscribe(&subscriber{node: node, readsPacked: node != "a"})
			case 10:
				w.rebuild(v)
				w.changes = nil
			case 11:
				var nodes []nodeLiveness
				for _, n := range v.Nodes()[:rapid.IntRange(1, 4).Draw(t, "nodes")] {
					nodes = append(nodes, nodeLiveness{n, rapid.Bool().Draw(t, "suspect")})
				}
				w.nodes.set(nodes)
			}
			require.NoError(t, w.Advance(time.Duration(rapid.IntRange(0, 20).Draw(t, "seconds"))*time.Second))
			w.round(rapid.IntRange(0, len(w.changes)).Draw(t, "changes"))
			if rapid.Bool().Draw(t, "catch up") {
				w.round(len(w.changes))
				for _, node := range ids {
					w.check(t, node)
				}
			}
		}
	})
}

func TestChangesGoToTheNodesThatNeedThem(t *testing.T) {
	w := newFed(t, "a", "b", "c", "d", "e")
	public, client := service("public", "y", "c"), service("client", "", "d")
	public.Ports[0].Publish = 8080
	client.DependsOn = []*api.Dependency{{Service: "s/db", Condition: api.ConditionStarted}}
	w.deploy("s", service("db", "x", "a"), service("web", "x", "b"), public)
	w.deploy("other", client)
	w.settle()
	for task, want := range map[string]string{"s/db": "a b d", "s/public": "a b c d e", "other/client": "d"} {
		w.SetReady(task+".1#1", false)
		require.NoError(t, w.Settle())
		got := w.round(len(w.changes))
		require.Equal(t, want, strings.Join(slices.Sorted(maps.Keys(got)), " "), task)
	}
}

// A node drops the networks that its tasks have left, once they are many.
func TestTopicsAreDropped(t *testing.T) {
	w := newFed(t, "a", "b")
	for i := range 3 * spareTopics {
		for _, node := range []string{"a", "b"} {
			w.deploy(fmt.Sprint("s", i), service("web", "x", node))
			w.settle()
		}
	}
	require.Len(t, w.mirrors["b"].services, 3*spareTopics)
	require.Less(t, len(w.mirrors["a"].services), 2*spareTopics)
}

// Nodes get the answers to the challenges that they answer, and not those in DNS.
func TestChallengesForNodes(t *testing.T) {
	for challenge, want := range map[string]bool{
		api.ChallengeHTTP: true, api.ChallengeALPN: true, api.ChallengeDNS: false,
	} {
		c := builder{}.certificate(&api.Certificate{Name: "a.test", Order: &api.CertificateOrder{
			Token: "t", Authorization: "t.k", Challenge: challenge,
		}})
		if got := c.GetAuthorization() != ""; got != want {
			t.Errorf("%s: nodes get %v", challenge, c)
		}
	}
}

// Ports of services that are to have no tasks aren't published, and so refuse immediately.
func TestPublishedPorts(t *testing.T) {
	w := simulate.New()
	check := func(step string, want uint32) {
		t.Helper()
		if err := w.Settle(); err != nil {
			t.Fatal(err)
		}
		for _, s := range (builder{view: w.State.View()}).buildRows(rowKey{serviceRow, "s/web"}).Services {
			if got := s.Ports[0]; got.Publish != want || got.Target != 80 {
				t.Errorf("%s: published as %d, target %d; want %d", step, got.Publish, got.Target, want)
			}
		}
	}
	put := func(replicas int32) {
		t.Helper()
		_, err := w.Apply(&api.StackSpec{Name: "s", Services: []*api.ServiceSpec{{
			Name: "web", Mode: "replicated", Replicas: replicas, Task: &api.TaskSpec{Image: "v1", Runtime: "docker"},
			Ports: []*api.PortSpec{{Target: 80, Publish: 8080}},
		}}}, "run")
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := w.NodeUp(&api.Node{Id: "a"}); err != nil {
		t.Fatal(err)
	}
	put(2)
	check("running", 8080)
	set := func(action string) {
		t.Helper()
		if err := w.SetStack("s", action); err != nil {
			t.Fatal(err)
		}
	}
	set("stop")
	check("stopped", 0)
	set("start")
	check("started again", 8080)
	put(0)
	check("without replicas", 0)
}

// A node that serves no routes gets neither certificates nor the settings and secrets of routes, and those that it had
// are withdrawn.
func TestOnlyNodesThatServeRoutesGetKeys(t *testing.T) {
	w := newFed(t, "a", "b")
	svc := &api.ServiceSpec{
		Name: "web", Mode: api.ModeReplicated, Task: &api.TaskSpec{Image: "v1", Runtime: api.RuntimeDocker},
		Ports:  []*api.PortSpec{{Target: 80, Publish: 8080}},
		Routes: []*api.RouteSpec{{Host: "a.test", Path: "/", Port: 80, Tls: api.TLSAcme}},
	}
	if _, err := w.Apply(&api.StackSpec{Name: "s", Services: []*api.ServiceSpec{svc}}, "run"); err != nil {
		t.Fatal(err)
	}
	_, err := w.Propose(&api.Command{Kind: &api.Command_Certify{Certify: &api.Certify{
		Certificate: &api.Certificate{Name: "a.test", Chain: [][]byte{{1}}, Key: []byte("sealed")},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	rotate := func(keys ...[]byte) {
		t.Helper()
		_, err := w.Propose(&api.Command{Kind: &api.Command_PutTicketKeys{PutTicketKeys: &api.TicketKeys{
			Keys: keys, Epoch: w.State.View().TicketKeys().GetEpoch(),
		}}})
		if err != nil {
			t.Fatal(err)
		}
	}
	rotate([]byte("1"))
	has := func(node string, want int) {
		t.Helper()
		m := w.mirrors[node]
		require.Len(t, m.certificates, want)
		require.Len(t, m.routing.GetTicketKeys(), want)
		require.Len(t, m.services["s/web"].Routes, want)
	}
	w.label("b", "no")
	w.settle()
	has("a", 1)
	has("b", 0)
	require.Empty(t, w.settle(), "nothing is sent twice")
	w.label("a", "no")
	w.label("b", "yes")
	w.settle()
	has("a", 0)
	has("b", 1)

	// Only a node that is being drained is told so, and later changes keep that.
	w.label("a", "yes")
	for _, availability := range []string{api.NodeDrain, api.NodeActive} {
		set := &api.SetNode{Id: "a", Availability: availability}
		_, err = w.Propose(&api.Command{Kind: &api.Command_SetNode{SetNode: set}})
		require.NoError(t, err)
		for range 2 {
			w.settle()
			has("a", 1)
			require.Equal(t, availability == api.NodeDrain, w.mirrors["a"].routing.Draining)
			require.False(t, w.mirrors["b"].routing.Draining)
			rotate([]byte(availability))
		}
	}
	w.label("a", "no")
	w.settle()

	// A rotation of the keys of session tickets is sent by itself, and only to nodes that need it.
	rotate([]byte("2"), []byte("3"))
	got := w.settle()
	require.Nil(t, got["a"])
	if m := got["b"]; len(m.GetRouting().GetTicketKeys()) != 2 || m.Full || len(m.Certificates)+len(m.Services) > 0 {
		t.Errorf("after a rotation: %v", m)
	}
}

// The feed's view may be ahead of its changes. So it may withhold a route for a rival that no change has announced yet,
// and that has given the route up when its changes arrive.
func TestRouteReturnsFromARivalThatWasOnlyInTheView(t *testing.T) {
	routed := func(replicas int32) *api.ServiceSpec {
		svc := service("web", "x", "")
		svc.Replicas = replicas
		svc.Routes = []*api.RouteSpec{{Host: "web.test", Path: "/", Port: 80, Tls: api.TLSOff}}
		return svc
	}
	w := newFed(t, "a")
	routesOf := func(id string) []*api.RouteSpec { return w.mirrors["a"].services[id].GetRoutes() }
	w.deploy("idle", routed(0))
	require.NoError(t, w.Settle())
	beforeRival := len(w.changes)
	w.deploy("rival", routed(1))
	require.NoError(t, w.Settle())

	w.round(beforeRival)
	require.Empty(t, routesOf("idle/web"))
	require.Len(t, routesOf("rival/web"), 1, "a node always has one of the two routes")

	w.deploy("rival", service("web", "x", ""))
	w.settle()
	require.Len(t, routesOf("idle/web"), 1)
	require.Empty(t, routesOf("rival/web"))
}

func TestARenamedServiceGetsItsRouteWhenATaskIsReady(t *testing.T) {
	routed := func(name string) *api.ServiceSpec {
		svc := service(name, "x", "")
		svc.Routes = []*api.RouteSpec{{Host: "web.test", Path: "/", Port: 80, Tls: api.TLSOff}}
		svc.Update.Monitor = durationpb.New(time.Hour) // so that the old service isn't removed yet
		return svc
	}
	w := newFed(t, "a")
	served := func() (ids []string) {
		w.settle()
		for id, svc := range w.mirrors["a"].services {
			if len(svc.Routes) > 0 {
				ids = append(ids, id)
			}
		}
		return ids
	}
	w.deploy("s", routed("api"))
	require.NoError(t, w.Advance(2*time.Hour))
	w.Hold("s/web", api.TaskState_TASK_STATE_RUNNING)
	w.deploy("s", routed("web"))
	require.Equal(t, []string{"s/api"}, served())

	w.EndHold("s/web")
	require.Equal(t, []string{"s/web"}, served())

	w.SetReady("s/web.1#1", false)
	require.Equal(t, []string{"s/api"}, served())
}
