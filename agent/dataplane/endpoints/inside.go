package endpoints

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"net"
	"os"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/internal/atomicfile"
)

// Process tasks share their host's addresses, and have no network namespace in which virtual addresses could work. So
// connections from them to services, and from containers to them, go through the ingress of the client's host. It
// listens on an "inside port" for each such port of a service, on 127.0.0.1 for processes and on the gateways of
// networks for containers. A running process keeps the address that it was given, so the ports are saved in a file for
// the next agent.

const (
	firstInsidePort = 20000
	insidePortCount = 10000
	loopback        = "127.0.0.1"
)

// insidePorts holds the ports that a node has given to services, by key. It is not safe for
// concurrent use.
type insidePorts struct {
	file  string // "": they aren't persisted
	ports map[string]uint32
	seen  map[string]bool // ids of the services with ports that were in the previous table
}

func insideKey(service string, p *api.PortSpec) string {
	return service + " " + itoa(p.Target) + "/" + transport(p)
}

func transport(p *api.PortSpec) string {
	if p.Protocol == api.ProtocolUDP {
		return "udp"
	}
	return "tcp"
}

func readInsidePorts(file string) (*insidePorts, error) {
	all := &insidePorts{file: file, ports: map[string]uint32{}, seen: map[string]bool{}}
	text, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(text, &all.ports)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("cannot read the ports of services inside this host; "+
			"without %s they get new ones: %w", file, err)
	}
	return all, nil
}

// port returns the port of a key, and assigns one if it has none; 0 if none is free.
func (i *insidePorts) port(key string) uint32 {
	if p := i.ports[key]; p > 0 {
		return p
	}
	taken := map[uint32]bool{}
	for _, p := range i.ports {
		taken[p] = true
	}
	// The search starts at a hash, so a service tends to get the same port again if the file is lost.
	h := fnv.New32a()
	h.Write([]byte(key))
	start := h.Sum32()
	for n := range uint32(insidePortCount) {
		p := firstInsidePort + (start+n)%insidePortCount
		if !taken[p] && p != api.SpareDNSPort && free(p) {
			i.ports[key] = p
			i.save()
			return p
		}
	}
	return 0
}

// free reports whether nothing on this host uses a port.
func free(port uint32) bool {
	l, err := net.Listen("tcp", ":"+itoa(port))
	if err != nil {
		return false
	}
	l.Close()
	u, err := net.ListenPacket("udp", ":"+itoa(port))
	if err != nil {
		return false
	}
	u.Close()
	return true
}

func (i *insidePorts) save() {
	if i.file == "" {
		return
	}
	if text, err := json.Marshal(i.ports); err == nil {
		_ = atomicfile.WriteCache(i.file, text, 0o600) // if it fails, the next agent process assigns others
	}
}

// releaseRemoved frees the ports of services that were in the previous table and are missing from this one. Being
// missing isn't enough: Controller.Inside may give a process the port of a service that the table doesn't have yet, and
// the service must get that same port when it arrives.
func (i *insidePorts) releaseRemoved(services map[string]*api.EndpointService) {
	n := len(i.ports)
	inTable := map[string]bool{}
	for key := range i.ports {
		service, _, _ := strings.Cut(key, " ")
		if services[service] != nil {
			inTable[service] = true
		} else if i.seen[service] {
			delete(i.ports, key)
		}
	}
	i.seen = inTable
	if len(i.ports) != n {
		i.save()
	}
}

// inside returns the routes of the ports inside this host: on the loopback address for
// processes, and on the host's address in each network that a task here is on for containers.
func (t *table) inside(node string, local map[string]Local, ports *insidePorts) []*api.Route {
	subnets := map[string]string{} // by the host's address there
	for _, n := range t.networksOn(node) {
		host := api.Gateway(t.networks[n].Subnet)
		subnets[host] = t.networks[n].Subnet
	}
	byService := t.reached(node)
	var all []*api.Route
	for _, id := range slices.Sorted(maps.Keys(t.services)) {
		s := t.services[id]
		for _, p := range s.Ports {
			key := insideKey(id, p)
			isAssigned := ports.ports[key] != 0 // for example by Inside, for a process that refers to the service
			mayServeContainers := s.Process && len(subnets) > 0
			if !isAssigned && !mayServeContainers {
				continue
			}
			to := ports.port(key)
			if to == 0 {
				continue
			}
			targets := t.targets(byService[id], p, node, local)
			for _, host := range t.insideAddresses(s, subnets) {
				all = append(all, &api.Route{
					Service: id, HostIp: host, Port: to, Protocol: p.Protocol, Inside: true, Only: subnets[host],
					Steered: s.Steered, NewPercent: s.NewPercent,
					MirrorPercent: s.MirrorPercent, MirrorMethods: s.MirrorMethods, Targets: targets,
				})
			}
		}
	}
	return all
}

// insideAddresses returns the sorted addresses on which this host listens for a service. Containers only need the host
// to reach a service of processes. subnets has the networks with tasks on this node, by gateway.
func (t *table) insideAddresses(s *api.EndpointService, subnets map[string]string) []string {
	addresses := []string{loopback}
	if !s.Process {
		return addresses
	}
	for network := range s.Addresses {
		gateway := api.Gateway(t.networks[network].GetSubnet())
		if _, hasTasksHere := subnets[gateway]; hasTasksHere {
			addresses = append(addresses, gateway)
		}
	}
	slices.Sort(addresses)
	return addresses
}

// networksOn returns the networks of the tasks on a node, in order.
func (t *table) networksOn(node string) []string {
	all := map[string]bool{}
	for _, e := range t.byNode[node] {
		for n := range e.Addresses {
			if t.networks[n] != nil {
				all[n] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(all))
}

// virtualPorts returns how the ports of a service whose tasks are processes lead from its virtual
// address in a network to the ports inside this host.
func (t *table) virtualPorts(s *api.EndpointService, network string, ports *insidePorts) []*api.VirtualPort {
	var all []*api.VirtualPort
	for _, p := range s.Ports {
		if to := ports.ports[insideKey(s.Id, p)]; to > 0 {
			all = append(all, &api.VirtualPort{
				Udp: p.Protocol == api.ProtocolUDP, Port: p.Target,
				Host: api.Gateway(t.networks[network].GetSubnet()), To: to,
			})
		}
	}
	return all
}

// Inside returns the address at which a process on this node reaches a port of a service,
// wherever its tasks run. ok is false if the service has no such port; one that isn't in
// the table yet is assumed to have it.
func (p *Controller) Inside(service string, port uint32) (address string, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	spec := &api.PortSpec{Target: port}
	if s := p.table.services[service]; s != nil {
		i := slices.IndexFunc(s.Ports, func(o *api.PortSpec) bool { return o.Target == port })
		if i < 0 {
			return "", false
		}
		spec = s.Ports[i]
	}
	to := p.ports().port(insideKey(service, spec))
	if to == 0 {
		return "", false
	}
	p.dirty.Set()
	return net.JoinHostPort(loopback, itoa(to)), true
}
