package docker

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/agent/task"
)

// Docker quotes iptables, which words a missing chain and a missing target differently.
func TestMissingChainsAreTheHostsFault(t *testing.T) {
	for text, want := range map[string]bool{
		"iptables failed: iptables --wait -t nat -I DOCKER -i orb1 -j RETURN: iptables: No chain/target/match by " +
			"that name.": true,
		"iptables failed: iptables --wait -I FORWARD -o orb1 -j DOCKER: iptables v1.8.7 (nf_tables): Chain " +
			"'DOCKER' does not exist": true,
		"iptables failed: iptables --wait -t nat -I POSTROUTING -j MASQUERADE: iptables: No chain/target/match by " +
			"that name.": false, // a kernel module is missing
	} {
		err := networkError(errors.New(text))
		require.Equal(t, want, strings.Contains(err.Error(), task.RestoreDockerRules), text)
		require.Equal(t, want, task.IsHostFault(err), text)
	}
}
