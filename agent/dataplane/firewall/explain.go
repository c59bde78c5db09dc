package firewall

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
)

// Explain returns the reasons why this host's firewall may drop orch's traffic, each with its remedy.
func (a *Admission) Explain(ctx context.Context) (causes []error) {
	a.mu.Lock()
	want, failed := a.want, a.failed
	a.mu.Unlock()
	if failed != nil {
		causes = append(causes, failed)
	}
	var bridges []string
	for _, n := range want.GetNetworks() {
		if !n.Internal {
			bridges = append(bridges, a.Firewall.Bridge(n.Vni))
		}
	}
	if bridge := withoutZone(ctx, bridges); bridge != "" {
		causes = append(causes, fmt.Errorf("firewalld runs, but Docker hasn't added %s to its zone: restart Docker, "+
			"or run `firewall-cmd --zone=trusted --add-interface=orb+`, and again with --permanent", bridge))
	}
	return append(causes, a.droppingChains(*nftables.ChainHookInput, *nftables.ChainHookForward)...)
}

// ExplainForwarding returns the hand-written nftables chains that may drop what tasks send to other hosts.
func (a *Admission) ExplainForwarding() []error { return a.droppingChains(*nftables.ChainHookForward) }

// withoutZone returns one of the bridges that is in none of firewalld's zones. It returns "" if there is none, or if
// firewalld doesn't answer.
func withoutZone(ctx context.Context, bridges []string) string {
	bus, _ := dialBus(ctx)
	if bus == nil {
		return ""
	}
	defer bus.Close()
	isUnbound := func(device string) bool {
		var zone string
		return callZone(ctx, bus, "getZoneOfInterface", device).Store(&zone) == nil && zone == ""
	}
	// An operator who has followed the advice of Explain has bound the pattern "orb+", which covers all bridges.
	if i := slices.IndexFunc(bridges, isUnbound); i >= 0 && isUnbound("orb+") {
		return bridges[i]
	}
	return ""
}

var families = map[nftables.TableFamily]string{nftables.TableFamilyINet: "inet", nftables.TableFamilyIPv4: "ip"}

// remedies are the rules that a hand-written chain needs, by hook.
var remedies = map[nftables.ChainHook]string{
	*nftables.ChainHookInput:   "`iifname \"orb*\" accept` and `iifname \"orchw*\" accept`",
	*nftables.ChainHookForward: "`iifname \"orb*\" accept`",
}

// droppingChains names the chains of hand-written nftables rulesets that drop by default and don't mention orch's
// devices. orch leaves them alone: their owner replaces them as a whole.
func (a *Admission) droppingChains(hooks ...nftables.ChainHook) (causes []error) {
	c := new(nftables.Conn)
	chains, err := c.ListChains()
	if err != nil {
		return []error{fmt.Errorf("cannot read the nftables ruleset: %w", err)}
	}
	for _, chain := range chains {
		table := chain.Table
		if chain.Hooknum == nil || !slices.Contains(hooks, *chain.Hooknum) || families[table.Family] == "" {
			continue // it doesn't filter the IPv4 packets that arrive or are forwarded
		}
		if table.Name == a.Firewall.Table || table.Name == "firewalld" {
			continue // orch admits its traffic there itself
		}
		rules, _ := c.GetRules(table, chain) // if they can't be read, the policy decides
		hasDropPolicy := chain.Policy != nil && *chain.Policy == nftables.ChainPolicyDrop
		drops := hasDropPolicy || slices.ContainsFunc(rules, dropsEverything)
		if drops && !slices.ContainsFunc(rules, mentionsOrch) {
			causes = append(causes, fmt.Errorf("chain %s of the nftables table %s %s drops by default, and orch "+
				"doesn't change it: add %s at its top",
				chain.Name, families[table.Family], table.Name, remedies[*chain.Hooknum]))
		}
	}
	return causes
}

// dropsEverything reports whether a rule drops or rejects without a condition.
func dropsEverything(r *nftables.Rule) bool {
	for _, e := range r.Exprs {
		switch e := e.(type) {
		case *expr.Counter, *expr.Log:
			continue // neither is a condition
		case *expr.Reject:
			return true
		case *expr.Verdict:
			return e.Kind == expr.VerdictDrop
		default:
			return false
		}
	}
	return false
}

// mentionsOrch reports whether a rule matches orch's devices by a prefix of their names.
func mentionsOrch(r *nftables.Rule) bool {
	return slices.ContainsFunc(r.Exprs, func(e expr.Any) bool {
		c, ok := e.(*expr.Cmp)
		return ok && (bytes.Equal(c.Data, []byte("or")) || bytes.HasPrefix(c.Data, []byte("orb")))
	})
}
