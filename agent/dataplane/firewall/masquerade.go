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

// LacksDockerNAT reports whether it is certain that tasks need Docker's NAT rules, and that the rule for one of its
// bridges is gone. Docker only writes that rule when it starts. See setupNonInternalNetworkRules in the package
// libnetwork/drivers/bridge/internal/iptabler of moby/moby, and the package nftabler beside it.
func (a *Admission) LacksDockerNAT(ctx context.Context, bridge string) bool {
	a.mu.Lock()
	want := a.want
	a.mu.Unlock()
	return slices.ContainsFunc(want.GetNetworks(), func(n *api.InboundNetwork) bool { return !n.Internal }) &&
		lacksNftablesNAT(bridge) && lacksLegacyNAT(ctx, bridge)
}

// lacksNftablesNAT looks in the table of iptables-nft, and for that of Docker's own nftables backend.
func lacksNftablesNAT(bridge string) bool {
	c := new(nftables.Conn)
	chains, err := c.ListChainsOfTableFamily(nftables.TableFamilyIPv4)
	if err != nil {
		return false
	}
	// Docker's rule is "-s SUBNET ! -o BRIDGE -j MASQUERADE". It is recognized by the negated comparison.
	namesBridge := func(e expr.Any) bool {
		cmp, ok := e.(*expr.Cmp)
		return ok && cmp.Op == expr.CmpOpNeq && string(bytes.TrimRight(cmp.Data, "\x00")) == bridge
	}
	isNATRule := func(r *nftables.Rule) bool { return slices.ContainsFunc(r.Exprs, namesBridge) }
	for _, chain := range chains {
		if chain.Table.Name == "docker-bridges" {
			return false
		}
		if chain.Table.Name != "nat" || chain.Name != "POSTROUTING" {
			continue
		}
		rules, err := c.GetRules(chain.Table, chain)
		if err != nil || slices.ContainsFunc(rules, isNATRule) {
			return false // rules that can't be read may include it
		}
	}
	return true
}

func lacksLegacyNAT(ctx context.Context, bridge string) bool {
	if !hasLegacyTable("nat") {
		return true
	}
	program := legacy.find(ctx)
	if program == "" {
		return false
	}
	listed, err := run(ctx, "", program, "--wait", "-t", "nat", "-S", "POSTROUTING")
	return err == nil && !strings.Contains(listed, "! -o "+bridge+" ")
}
