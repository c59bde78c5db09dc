package docker

import (
	"net"
	"slices"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/versions"

	"orch/agent/task"
	"orch/engine/api"
)

func (r *Runtime) addNetworks(q *request, t *task.Task, networks []attached) {
	if len(networks) == 0 {
		return
	}
	first := networks[0]
	q.host.NetworkMode = container.NetworkMode(first.name)
	if first.name == "host" || first.name == "none" {
		return
	}
	q.net = &network.NetworkingConfig{
		EndpointsConfig: map[string]*network.EndpointSettings{first.name: r.endpoint(t, first)},
	}
	if !r.acceptsMACAddresses() {
		q.more = networks[1:]
		return
	}
	for _, n := range networks[1:] { // Docker forgets the hardware addresses of networks that are connected later
		q.net.EndpointsConfig[n.name] = r.endpoint(t, n)
	}
}

// macAddressVersion is the first version of Docker's API in which a container can be created on several networks, with
// a MAC address on each. Older daemons derive the MAC address from the IP address, and newer ones may pick a random
// one.
const macAddressVersion = "1.44"

// acceptsMACAddresses reports whether a request can set a container's MAC address on each of its networks.
func (r *Runtime) acceptsMACAddresses() bool {
	return versions.GreaterThanOrEqualTo(r.docker().ClientVersion(), macAddressVersion)
}

func (r *Runtime) endpoint(t *task.Task, n attached) *network.EndpointSettings {
	e := &network.EndpointSettings{Aliases: r.aliases(t, n)}
	if ip := net.ParseIP(n.Address).To4(); ip != nil {
		e.IPAMConfig = &network.EndpointIPAMConfig{IPv4Address: n.Address}
		if r.acceptsMACAddresses() {
			e.MacAddress = api.HardwareAddress(ip).String()
		}
	}
	return e
}

// aliases returns the names under which Docker's resolver finds a task on a network.
func (r *Runtime) aliases(t *task.Task, n attached) []string {
	if n.name == "bridge" { // Docker's default network has no aliases
		return nil
	}
	if t.Console { // it must not get the traffic of its service
		return nil
	}
	if r.cfg.Plane == nil { // without orch's DNS server, Docker resolves the names of services, too
		return slices.Concat([]string{t.Service, t.Service + "." + t.Stack}, t.Aliases, t.Spec.DockerAliases)
	}
	if n.Spec.GetExternal() { // containers outside the cluster only query Docker's resolver
		return append([]string(nil), t.Spec.DockerAliases...)
	}
	return nil
}
