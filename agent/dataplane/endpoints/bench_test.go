package endpoints

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"log/slog"
	"testing"

	"orch/engine/api"
)

// nowhere discards everything that a controller applies.
type nowhere struct{}

func (nowhere) Publish(*api.Published) error                     { return nil }
func (nowhere) Resolve(*api.Names) error                         { return nil }
func (nowhere) InFlight(map[string]bool) *api.InFlightResponse   { return nil }
func (nowhere) Overlay(*api.Overlay)                             {}
func (nowhere) BlockLinkLocal([]uint32, map[string]bool)         {}
func (nowhere) Internal([]*api.InternalNetwork)                  {}
func (nowhere) Virtual([]*api.Namespace) (map[string]bool, bool) { return nil, false }

// BenchmarkChange applies the change of one task on a node with 200 tasks, in a network with
// n services.
func BenchmarkChange(b *testing.B) {
	for _, n := range []int{10, 100, 1000} {
		b.Run(fmt.Sprint("services=", n), func(b *testing.B) {
			p := &Controller{
				Node: "n", Proxy: nowhere{}, Overlay: nowhere{}, Virtual: nowhere{}, Firewall: nowhere{},
				Logger: slog.New(slog.DiscardHandler),
			}
			networks := []*api.EndpointNetwork{{Id: "s/a", Vni: 1, Subnet: "10.1.0.0/16"}}
			all := &api.Endpoints{Full: true, Epoch: 1, Networks: networks, NodesChanged: true}
			for _, id := range []string{"n", "m"} {
				all.Nodes = append(all.Nodes, &api.EndpointNode{Id: id, Address: id, Relay: id + ":1"})
			}
			for i := range n {
				all.Services = append(all.Services, &api.EndpointService{
					Id: fmt.Sprint("s/s", i), Ports: []*api.PortSpec{{Target: 80}},
					Addresses: map[string]string{"s/a": fmt.Sprintf("10.1.%d.%d", i/250, i%250+1)},
				})
			}
			local := map[string]Local{}
			for i := range 400 {
				e := &api.Endpoint{
					TaskId: fmt.Sprint(i), ServiceId: fmt.Sprint("s/s", i%n), Slot: fmt.Sprint(i),
					NodeId:    []string{"n", "m"}[i%2],
					Addresses: map[string]string{"s/a": fmt.Sprintf("10.1.%d.%d", 100+i/250, i%250+1)},
				}
				all.Endpoints = append(all.Endpoints, e)
				if e.NodeId == "n" {
					local[e.TaskId] = Local{Ready: true, Namespace: "/proc/1/ns/net", Address: e.Addresses["s/a"]}
				}
			}
			p.Follow(all)
			p.Local(local)
			toggle(b, p, all.Endpoints[1])
		})
	}
}

// BenchmarkNames applies the change of one task on a node that serves a thousand host names, whose certificates are in
// secrets.
func BenchmarkNames(b *testing.B) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		b.Fatal(err)
	}
	der, err := x509.MarshalECPrivateKey(key)
	if err != nil {
		b.Fatal(err)
	}
	secrets := map[string][]byte{
		"chain": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: make([]byte, 1000)}),
		"key":   pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: der}),
	}
	p := &Controller{Node: "n", Proxy: nowhere{}, Logger: slog.New(slog.DiscardHandler)}
	all := &api.Endpoints{
		Full: true, Epoch: 1, NodesChanged: true, Nodes: []*api.EndpointNode{{Id: "n", Address: "n"}},
		Routing: &api.EndpointRouting{HttpPort: 80, HttpsPort: 443},
	}
	for i := range 1000 {
		id := fmt.Sprint("s/s", i)
		all.Services = append(all.Services, &api.EndpointService{Id: id, Secrets: secrets, Routes: []*api.RouteSpec{{
			Host: fmt.Sprintf("s%d.test", i), Path: "/", Port: 80, Tls: api.TLSSecret, Certificate: "chain", Key: "key",
		}}})
		all.Endpoints = append(all.Endpoints, &api.Endpoint{
			TaskId: id, ServiceId: id, Slot: id, NodeId: "n", Address: "127.0.0.1",
		})
	}
	p.Follow(all)
	toggle(b, p, all.Endpoints[1])
}

// BenchmarkLargeCluster applies the change of one task on a node with 20 tasks, each on a network of 100.
func BenchmarkLargeCluster(b *testing.B) {
	for _, nodes := range []int{100, 5000} {
		b.Run(fmt.Sprint("nodes=", nodes), func(b *testing.B) {
			p := &Controller{Node: "0", Proxy: nowhere{}, Overlay: nowhere{}, Virtual: nowhere{}, Firewall: nowhere{}}
			all := &api.Endpoints{Full: true, Epoch: 1, NodesChanged: true}
			for i := range nodes {
				all.Nodes = append(all.Nodes, &api.EndpointNode{Id: fmt.Sprint(i), Address: "192.0.2.1", Relay: "a:1"})
			}
			for i := range 2000 {
				network, service := fmt.Sprint("s/n", i/100), fmt.Sprint("s/s", i/10)
				at := func(host int) string { return fmt.Sprintf("10.1.%d.%d", i/100, host) }
				all.Networks = append(all.Networks, &api.EndpointNetwork{Id: network, Subnet: at(0) + "/24"})
				all.Services = append(all.Services, &api.EndpointService{
					Id: service, Addresses: map[string]string{network: at(110 + i%100)},
				})
				all.Endpoints = append(all.Endpoints, &api.Endpoint{
					TaskId: fmt.Sprint(i), ServiceId: service, Slot: fmt.Sprint(i), NodeId: fmt.Sprint(i % 100),
					Addresses: map[string]string{network: at(2 + i%100)},
				})
			}
			p.Follow(all)
			toggle(b, p, all.Endpoints[1])
		})
	}
}

// toggle takes an endpoint out of rotation and back, again and again.
func toggle(b *testing.B, p *Controller, e *api.Endpoint) {
	for turn := uint64(2); b.Loop(); turn++ {
		e.Draining = turn%2 == 0
		p.Follow(&api.Endpoints{Epoch: turn, Endpoints: []*api.Endpoint{e}})
		p.apply(b.Context())
	}
}
