package firewall

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestLacksDockerNAT(t *testing.T) {
	h := newHost(t, "nft", "iptables-nft", "iptables-legacy")
	if h == nil {
		return
	}
	a, _ := h.agent()
	a.Admit(testTraffic)
	const rule = " POSTROUTING -s 172.17.0.0/16 ! -o docker0 -j "
	for _, step := range []struct {
		script string
		want   bool
	}{
		{"iptables-nft -t nat -A" + rule + "MASQUERADE", false},
		{"iptables-nft -t nat -F", true},
		{"iptables-nft -t nat -A" + rule + "SNAT --to-source 192.0.2.1", false},
		{"nft flush ruleset", true},
		{"iptables-nft -t nat -A POSTROUTING -s 192.168.122.0/24 ! -o virbr0 -j MASQUERADE", true},
		{"iptables-legacy -t nat -A" + rule + "MASQUERADE; nft flush ruleset", false},
		{"iptables-legacy -t nat -F", true},
		{"nft add table ip docker-bridges; nft add chain ip docker-bridges nat-postrouting-out__docker0", false},
		{"nft flush ruleset", true},
	} {
		h.sh(step.script)
		require.Equal(t, step.want, len(a.WithoutDockerNAT(t.Context(), "docker0")) > 0, step.script)
	}
	a.Admit(&api.Inbound{Networks: testTraffic.Networks[:1]})
	require.Empty(t, a.WithoutDockerNAT(t.Context(), "docker0"), "an internal network needs no NAT")
}
