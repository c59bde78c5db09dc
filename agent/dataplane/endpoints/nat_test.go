package endpoints

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// sites returns a table with two nodes that aren't behind NAT, two behind one NAT, and one behind
// another.
func sites() *table {
	all := &api.Endpoints{Full: true, Epoch: 1, NodesChanged: true}
	for _, n := range [][2]string{{"a", ""}, {"b", ""}, {"c", "nat1"}, {"d", "nat1"}, {"e", "nat2"}} {
		id := n[0]
		all.Nodes = append(all.Nodes, &api.EndpointNode{
			Id: id, Name: id, Behind: n[1], Address: id, Relay: id + ":4748",
			MeshKey: strings.ToUpper(id), MeshAddress: "mesh-" + id, MeshEndpoint: id + ":4749",
		})
	}
	var t table
	t.follow(all)
	return &t
}

// paths returns the peers of a node in the mesh, and the addresses of the relays that it reaches.
func (t *table) paths(node string) (mesh, relays string) {
	var peers []string
	for _, p := range t.overlay(node).Peers {
		peers = append(peers, fmt.Sprintf("%s=%s", p.Key, p.Endpoint))
	}
	var nodes []string
	for _, n := range t.published(node, nil).Nodes {
		nodes = append(nodes, fmt.Sprintf("%s=%s", n.Id, n.Relay))
	}
	slices.Sort(peers)
	return strings.Join(peers, " "), strings.Join(nodes, " ")
}

func TestBehindNAT(t *testing.T) {
	tab := sites()
	check := func(node, mesh, relays string) {
		t.Helper()
		if m, r := tab.paths(node); m != mesh || r != relays {
			t.Errorf("%s\n got %q, %q\nwant %q, %q", node, m, r, mesh, relays)
		}
	}
	check("a", "C= D= E=", "a=a:4748 b=b:4748 c=mesh-c:4748 d=mesh-d:4748 e=mesh-e:4748")
	check("c", "A=a:4749 B=b:4749", "a=a:4748 b=b:4748 c=c:4748 d=d:4748 e=")
	check("e", "A=a:4749 B=b:4749", "a=a:4748 b=b:4748 c= d= e=e:4748")
	// Without the mesh, e can't be reached from outside, but still reaches a and b.
	tab.paths("a") // what it computes must not outlast the change
	e := proto.CloneOf(tab.nodes["e"])
	e.MeshKey = ""
	tab.follow(&api.Endpoints{Nodes: []*api.EndpointNode{e}})
	check("a", "C= D=", "a=a:4748 b=b:4748 c=mesh-c:4748 d=mesh-d:4748 e=")
	check("e", "A=a:4749 B=b:4749", "a=a:4748 b=b:4748 c= d= e=e:4748")
}

// Networks that aren't encrypted can't cross a NAT, which is reported.
func TestPlainNetworksBehindNAT(t *testing.T) {
	tab := wide()
	if got := tab.separated(tab.nodes["n"], tab.nodes["m"]); len(got) > 0 {
		t.Errorf("without NAT: %v", got)
	}
	tab.nodes["m"].Behind = "nat"
	if got := tab.separated(tab.nodes["n"], tab.nodes["m"]); !slices.Equal(got, []string{"s/b"}) {
		t.Errorf("behind NAT: %v", got)
	}
}
