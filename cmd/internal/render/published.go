package render

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strconv"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
)

// endpoint is where an operator reaches published ports: a host, and how many other hosts serve them, too.
type endpoint struct {
	host   string
	others int
}

// loopback is the endpoint of a cluster that only has this machine.
var loopback = endpoint{host: "127.0.0.1"}

// publishedEndpoint returns where the operator reaches the published ports of a cluster.
func publishedEndpoint(ctx context.Context, cluster clients.Cluster) endpoint {
	r, err := clients.Call(ctx, cluster.ListNodes, &api.ListNodesRequest{})
	contextName, contextErr := clients.CurrentContext()
	if err != nil || contextErr != nil {
		return loopback
	}
	if contextName == "" && len(r.Nodes) == 1 {
		return loopback // this machine is the whole cluster
	}
	e := endpoint{others: -1} // one of the nodes that are counted below is the host itself
	for _, n := range r.Nodes {
		if n.Status != api.NodeUp {
			continue
		}
		e.others++
		engine, _, _ := net.SplitHostPort(n.EngineAddress)
		e.host = cmp.Or(e.host, n.PublicAddress.GetHost(), n.Facts.GetAddress(), engine)
	}
	if e.host == "" {
		return loopback
	}
	return e
}

// address returns the address of a published port, as a URL if its protocol is HTTP.
func (e endpoint) address(port *api.PortSpec) string {
	host := e.host
	isOnAllAddresses := port.HostIp == "" || port.HostIp == "0.0.0.0"
	if !isOnAllAddresses {
		host = port.HostIp
	}
	text := net.JoinHostPort(host, strconv.FormatUint(uint64(port.Publish), 10))
	switch port.Protocol {
	case api.ProtocolHTTP:
		text = "http://" + text
	case api.ProtocolUDP:
		text += "/udp"
	case api.ProtocolTCP, api.ProtocolHTTPS: // the default, which needs no mark; routes have URLs of their own
	}
	isOnOneHost := net.ParseIP(port.HostIp).IsGlobalUnicast() // whereas every host has a loopback address
	switch {
	case port.Mode == api.PortHost && e.others > 0:
		return fmt.Sprintf("port %d of the hosts where its tasks run", port.Publish)
	case e == loopback && isOnAllAddresses:
		return text + ", and on all other addresses of this machine"
	case e.others > 0 && !isOnOneHost:
		return fmt.Sprintf("%s, and on %s", text, cli.Counted(e.others, "other host"))
	}
	return text
}
