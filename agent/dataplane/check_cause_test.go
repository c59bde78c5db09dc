package dataplane

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"orch/engine/api"
)

func TestFirewallsAreBlamedLast(t *testing.T) {
	timeout := relaySilence("i/o timeout", "10.0.0.12:4748")
	moved := &api.EndpointNode{Address: "10.0.0.12", OwnAddresses: []string{"10.0.0.22"}}
	booted := &api.EndpointNode{Name: "n2", Disruption: "orch has just started"}
	tooLarge := partialLoss{"only small frames arrive", "set the MTU"}
	for name, c := range map[string]struct {
		circumstances
		err      error
		says     string
		firewall bool // it is mentioned
	}{
		"no other cause": {circumstances{peer: &api.EndpointNode{}}, timeout, "allow TCP", true},
		"refused":        {circumstances{refused: true}, timeout, "don't accept each other", false},
		"silent peer":    {circumstances{peer: &api.EndpointNode{Suspect: true}}, timeout, "heartbeats", false},
		"lost address":   {circumstances{self: Address{Lost: true}, peer: moved}, timeout, "host no longer", false},
		"moved peer":     {circumstances{peer: moved}, timeout, "it advertises 10.0.0.12, but its", true},
		"no silence":     {circumstances{refused: true}, errors.New("too large"), "too large", false},
		"booted peer":    {circumstances{peer: booted}, timeout, "orch has just started on n2", false},
		"own Docker":     {circumstances{disruption: "Docker stopped"}, timeout, "Docker stopped on this node", false},
		"new peer":       {circumstances{connecting: true}, timeout, "still being set up", false},
		"coming up":      {circumstances{peer: booted}, tooLarge, "arrive: orch has just started", false},
		"small MTU":      {circumstances{peer: moved}, tooLarge, "arrive: set the MTU", false},
		"no descriptors": {circumstances{}, namesFailure("socket: too many open files"), "descriptors left", false},
		"no DNS server":  {circumstances{lacksDescriptors: true}, timeout, "the check `names`", false},
		"congested":      {circumstances{isDelayed: true}, timeout, "timeout: replies may only be late", false},
		"late frames":    {circumstances{isDelayed: true}, tooLarge, "arrive: replies may only be late", false},
		"nothing listens": {
			circumstances{}, relaySilence("connection refused", "10.0.0.12:4748"), "check that orch", true,
		},
	} {
		got := c.explain(c.err)
		if !strings.Contains(got, c.says) || strings.Contains(got, "firewall") != c.firewall {
			t.Errorf("%s: %s", name, got)
		}
	}
}

// A firewall that really is in the way is named again once the networks have had time to recover.
func TestADisruptionPasses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &Plane{}
		p.Disrupted("a boot")
		during := p.recentDisruption()
		<-time.After(recoveryTime + time.Second)
		if after := p.recentDisruption(); during != "a boot" || after != "" {
			t.Errorf("it is %q, and then %q", during, after)
		}
	})
}
