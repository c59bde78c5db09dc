package firewall

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
)

// chain is one of orch's chains in the filter table of iptables. Rules are spelled as `iptables -S` prints them, so
// that they can be compared as text.
type chain struct {
	name  string
	from  string   // the built-in chain that jumps to it
	rules []string // without any, the chain is removed
}

// jump returns the rule that leads to the chain. The names of all of orch's devices start with "or", so other traffic
// costs one comparison.
func (c chain) jump() string { return "-i or+ -j " + c.name }

// chains returns the chains that admit this traffic.
func (a *Admission) chains(want *api.Inbound) []chain {
	input := chain{name: strings.ToUpper(a.Firewall.Table) + "-INPUT", from: "INPUT"}
	forward := chain{name: strings.ToUpper(a.Firewall.Table) + "-FORWARD", from: "FORWARD"}
	accept := func(match string, ports []*api.OpenPort) {
		for _, p := range ports {
			input.rules = append(input.rules,
				fmt.Sprintf("%s -p %s -m %[2]s --dport %d -j ACCEPT", match, transport(p), p.Port))
		}
	}
	if want.Meshed {
		accept("-i "+a.Mesh, a.meshPorts(want))
		input.rules = append(input.rules, "-i "+a.Mesh+" -p icmp -m icmp --icmp-type 8 -j ACCEPT")
	}
	for _, n := range want.Networks {
		bridge := a.Firewall.Bridge(n.Vni)
		accept("-d "+n.Gateway+"/32 -i "+bridge, gatewayPorts(n))
		// With br_netfilter, frames between the ports of one bridge pass FORWARD.
		forward.rules = append(forward.rules, "-i "+bridge+" -o "+bridge+" -j ACCEPT")
	}
	return []chain{input, forward}
}

func transport(p *api.OpenPort) string {
	if p.Udp {
		return "udp"
	}
	return "tcp"
}

// changes returns the commands for iptables-restore that turn the listed table, the output of `iptables -S`, into one
// with these chains. It returns none if the table is up to date.
func changes(listed string, want []chain) (commands []string) {
	rules := map[string][]string{}
	exists := map[string]bool{}
	for line := range strings.Lines(listed) {
		command, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		name, rule, _ := strings.Cut(rest, " ")
		exists[name] = true
		if command == "-A" {
			rules[name] = append(rules[name], rule)
		}
	}
	for _, c := range want {
		if len(c.rules) == 0 {
			for _, rule := range rules[c.from] {
				if rule == c.jump() {
					commands = append(commands, "-D "+c.from+" "+rule)
				}
			}
			if exists[c.name] {
				commands = append(commands, "-F "+c.name, "-X "+c.name)
			}
			continue
		}
		if !slices.Equal(rules[c.name], c.rules) {
			commands = append(commands, ":"+c.name+" - [0:0]") // creates the chain, or empties it
			for _, rule := range c.rules {
				commands = append(commands, "-A "+c.name+" "+rule)
			}
		}
		if !slices.Contains(rules[c.from], c.jump()) {
			// It comes first, as a ruleset may end with REJECT. Only the operator's rules for containers precede it.
			position := slices.Index(rules[c.from], "-j DOCKER-USER") + 2 // rules count from 1; a missing one gives 1
			commands = append(commands, fmt.Sprintf("-I %s %d %s", c.from, position, c.jump()))
		}
	}
	return commands
}
