package builtins

import (
	"fmt"
	"net/netip"

	"go.starlark.net/starlark"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/lazyregexp"
)

var objectName = lazyregexp.New(`^[a-zA-Z0-9][a-zA-Z0-9._-]{0,62}$`)

// wantName is the error for a name that isServiceName refuses.
const wantName = "name %q: use 1 to 63 of a-z, 0-9 and -, with a letter or digit at both ends"

// maxName is the maximum length of the name of a stack or service.
const maxName = 63

// isServiceName reports whether a name is valid for stacks and services, by
// the rule of engine/spec.
func isServiceName(name string) bool {
	if len(name) == 0 || len(name) > maxName {
		return false
	}
	if name[0] == '-' || name[len(name)-1] == '-' {
		return false
	}
	for i := range len(name) {
		if b := name[i]; b != '-' && !isLowerOrDigit(b) {
			return false
		}
	}
	return true
}

// isObjectName checks a name as one task would have it.
func isObjectName(name string) bool {
	return objectName.MatchString(oneTask.Fill(name))
}

// objectName reads the parameter "name" of networks, volumes, secrets and configs.
func (c *call) objectName() string {
	name := c.str("name")
	if c.has("name") && name != "" && !isObjectName(name) {
		c.errorf("name", "name %q: use 1 to 63 of letters, digits, '.', '_' and '-', "+
			"starting with a letter or digit", name)
	}
	return name
}

// checkStableName refuses a volume's name that depends on a node's label: with another value, tasks
// would lose their data.
func (c *call) checkStableName(arg, name string) {
	if labels := api.NodeLabels(name); len(labels) > 0 {
		c.errorf(arg, "a volume's name can't contain the label %q, whose value may change: use task.node", labels[0])
	}
}

var networkFunc = &Func{
	Name:    "network",
	Doc:     "A network on which services reach each other by name.",
	Returns: "network",
	Params: []Param{
		{Name: "name", Kind: textKind, Position: true,
			Doc: "Name within the stack. For an external network, its name in Docker, or STACK/NETWORK."},
		{Name: "shared", Kind: boolKind, Default: "False",
			Doc: `Allow services in other stacks to join it with network("STACK/NETWORK", external = True).`},
		{Name: "encrypted", Kind: boolKind, Default: "True", Doc: "Encrypt traffic between hosts."},
		{Name: "internal", Kind: boolKind, Default: "False",
			Doc: "Isolate the network: its tasks can reach each other and resolve the cluster's names, but can't " +
				"reach any other network or host."},
		{Name: "subnet", Kind: textKind, Default: "None",
			Doc: `Address range, such as "10.20.0.0/24"; None lets orch choose.`},
		{Name: "external", Kind: boolKind, Default: "False",
			Doc: "Use an existing network: one that another stack shares, or a Docker network on the nodes."},
		{Name: "labels", Kind: dict(scalarKind), Default: "{}", Doc: "Labels of the network."},
		{Name: "compose_name", Kind: textKind, Default: "None",
			Doc: "Name by which services with compose_project in other stacks join it as an external network. None " +
				"means PROJECT_NAME if such a service is on it."},
	},
	Elsewhere: map[string]string{
		"driver":     "the engine chooses the driver",
		"attachable": "only services can join a network; shared = True lets those of other stacks do so",
	},
	Example: `net = network("metrics", internal = True)`,
	build: func(c *call) (starlark.Value, error) {
		if spec.IsInOtherStack(c.str("name")) {
			n := c.joinedNetwork()
			return c.newValue("network", n.Name, n, starlark.StringDict{"name": starlark.String(n.Name)}), nil
		}
		n := &api.NetworkSpec{
			Name: c.objectName(), Encrypted: c.bool("encrypted"), Internal: c.bool("internal"),
			Shared: c.bool("shared"), Subnet: c.str("subnet"), External: c.bool("external"), Labels: c.dict("labels"),
			ComposeName: c.str("compose_name"), Origin: c.origin(),
		}
		if n.ComposeName != "" && n.External {
			c.errorf("compose_name", "compose_name is up to the stack that declares the network")
		}
		if n.Subnet != "" {
			if p, err := netip.ParsePrefix(n.Subnet); err != nil || p != p.Masked() {
				c.errorf("subnet", `subnet must be a network in CIDR form such as "10.20.0.0/24", not %q`, n.Subnet)
			}
		}
		return c.newValue("network", n.Name, n, nil), nil
	},
}

var portFunc = &Func{
	Name: "port",
	Doc: "A port that a service listens on.\n" +
		"In a list of ports, an int is short for port(INT).",
	Returns: "port",
	Params: []Param{
		{Name: "target", Kind: portNumberKind, Position: true, Doc: "Port that the program listens on."},
		{Name: "publish", Kind: portNumberKind, Default: "None",
			Doc: "Port to open on every node; None leaves the port unpublished."},
		{Name: "protocol", Kind: choice("tcp", "udp", "http"), Default: `"tcp"`,
			Doc: "How traffic is load balanced. tcp: per connection. http: per request, so client connections " +
				"outlive tasks. udp: per client, so all of a client's datagrams go to one task."},
		{Name: "mode", Kind: choice("ingress", "host"), Default: `"ingress"`,
			Doc: "ingress: every node listens, and balances across the ready tasks. host: the task itself holds the " +
				"port on its node."},
		{Name: "host_ip", Kind: textKind, Default: "None", Doc: "Address to listen on; None means all addresses."},
		{Name: "proxy_protocol", Kind: boolKind, Default: "False",
			Doc: "Send the client's address to the task with version 2 of the PROXY protocol. Only for tcp."},
		{Name: "keep_client_address", Kind: boolKind, Default: "None",
			Doc: "Connect to the task from the client's IPv4 address instead of the network's gateway. Clients whose " +
				"address can't be kept appear as 192.0.0.8. Only for tcp and udp. None keeps it for a container " +
				"with a network of its own, unless the port has proxy_protocol."},
		{Name: "name", Kind: textKind, Default: "None",
			Doc: `Name for SRV lookups: "metrics" resolves as _metrics._tcp.SERVICE.`},
		{Name: "role", Kind: textKind, Default: "None",
			Doc: "Forward the published port to the tasks that have this role, instead of the ready ones. " +
				"Connections are reset when their task loses the role. Only for tcp."},
	},
	Example: `port(8888, publish = 80)`,
	build: func(c *call) (starlark.Value, error) {
		p := &api.PortSpec{
			Target: uint32(c.int("target")), Publish: uint32(c.int("publish")), Protocol: c.str("protocol"),
			Mode: c.str("mode"), HostIp: c.str("host_ip"), ProxyProtocol: c.bool("proxy_protocol"),
			KeepClientAddress: c.bool("keep_client_address"), Name: c.str("name"), Role: c.str("role"),
			Origin: c.origin(),
		}
		p.HidesClientAddress = c.has("keep_client_address") && !p.KeepClientAddress
		if why := spec.PortRoleConflict(p); why != "" {
			c.errorf("role", "%s", why)
		}
		if p.HostIp != "" {
			if _, err := netip.ParseAddr(p.HostIp); err != nil {
				c.errorf("host_ip", "host_ip must be an IP address, not %q", p.HostIp)
			}
		}
		if p.Mode == api.PortHost && p.Publish == 0 {
			p.Publish = p.Target
		}
		if p.ProxyProtocol {
			c.checkProxyProtocol(p)
		}
		if p.KeepClientAddress {
			c.checkKeepClientAddress(p)
		}
		v := c.newValue("port", fmt.Sprint(p.Target), p, nil)
		if p.Publish > 0 && !c.has("publish") {
			v.attrs = starlark.StringDict{"publish": starlark.MakeInt(int(p.Publish))}
		}
		return v, nil
	},
}

func (c *call) checkProxyProtocol(p *api.PortSpec) {
	switch {
	case p.Protocol != api.ProtocolTCP:
		c.errorf("proxy_protocol", `proxy_protocol is for protocol "tcp"; tasks behind "http" get X-Forwarded-For`)
	case p.Mode == api.PortHost:
		c.errorf("proxy_protocol",
			`proxy_protocol is for mode "ingress"; in mode "host" the task sees its clients' addresses itself`)
	}
}

func (c *call) checkKeepClientAddress(p *api.PortSpec) {
	switch {
	case p.Protocol == api.ProtocolHTTP:
		c.errorf("keep_client_address",
			`keep_client_address is for protocols "tcp" and "udp"; tasks behind "http" get X-Forwarded-For`)
	case p.Mode == api.PortHost:
		c.errorf("keep_client_address",
			`keep_client_address is for mode "ingress"; in mode "host" the task sees its clients' addresses itself`)
	}
}

// portsKind reads port() values and ints.
var portsKind = list(Kind{Name: "port or int", Stub: "port_ | int", read: func(v starlark.Value) (any, error) {
	switch v := v.(type) {
	case *Value:
		if v.kind == "port" {
			return v, nil
		}
	case starlark.Int:
		n, err := portNumberKind.read(v)
		if err != nil {
			return nil, err
		}
		return &Value{
			arguments: arguments{fn: portFunc, passed: []givenArgument{{0, n}}}, kind: "port", name: v.String(),
			spec: &api.PortSpec{Target: uint32(n.(int)), Protocol: api.ProtocolTCP, Mode: api.PortIngress},
		}, nil
	case starlark.String:
		return nil, wrongHint("a port or an int", v, "write port(TARGET, publish = PORT)")
	}
	return nil, wrong("a port or an int", v)
}})
