package firewall

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"orch/engine/api"
)

// WithoutDockerNAT returns the Docker bridges whose NAT rule is certain to be gone, if tasks need such rules.
// Docker only writes one when it starts or creates the network. See setupNonInternalNetworkRules in the package
// libnetwork/drivers/bridge/internal/iptabler of moby/moby, and the package nftabler beside it.
func (a *Admission) WithoutDockerNAT(ctx context.Context, bridges ...string) []string {
	a.mu.Lock()
	want := a.want
	a.mu.Unlock()
	if !slices.ContainsFunc(want.GetNetworks(), func(n *api.InboundNetwork) bool { return !n.Internal }) {
		return nil
	}
	return withoutLegacyNAT(ctx, withoutNftablesNAT(bridges))
}

// withoutNftablesNAT looks in the table of iptables-nft, and for the table of Docker's own nftables backend.
func withoutNftablesNAT(bridges []string) []string {
	c := new(nftables.Conn)
	chains, err := c.ListChainsOfTableFamily(nftables.TableFamilyIPv4)
	if err != nil {
		return nil
	}
	hasRule := map[string]bool{}
	for _, chain := range chains {
		if chain.Table.Name == "docker-bridges" {
			return nil
		}
		if chain.Table.Name != "nat" || chain.Name != "POSTROUTING" {
			continue
		}
		rules, err := c.GetRules(chain.Table, chain)
		if err != nil {
			return nil // rules that can't be read may include them
		}
		for _, r := range rules {
			for _, device := range negatedValues(r) {
				hasRule[device] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(bridges), func(bridge string) bool { return hasRule[bridge] })
}

// negatedValues returns the values of a rule's negated comparisons. They identify Docker's rule, which is
// "-s SUBNET ! -o BRIDGE -j MASQUERADE".
func negatedValues(r *nftables.Rule) (all []string) {
	for _, e := range r.Exprs {
		if cmp, ok := e.(*expr.Cmp); ok && cmp.Op == expr.CmpOpNeq {
			all = append(all, string(bytes.TrimRight(cmp.Data, "\x00")))
		}
	}
	return all
}

func withoutLegacyNAT(ctx context.Context, bridges []string) []string {
	if len(bridges) == 0 || !hasLegacyTable("nat") {
		return bridges
	}
	program := legacy.find(ctx)
	if program == "" {
		return nil
	}
	listed, err := run(ctx, "", program, "--wait", "-t", "nat", "-S", "POSTROUTING")
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(bridges, func(bridge string) bool { return strings.Contains(listed, "! -o "+bridge+" ") })
}
