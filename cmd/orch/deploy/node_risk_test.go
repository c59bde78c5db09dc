package deploy

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestRisksAreOnlyNotedWhenTheyAreNew(t *testing.T) {
	risks := []*api.NodeRisk{{Node: "a", Sites: []string{"shop.test"}}}
	unborn := &api.ListNodeRisksResponse{}
	joined := &api.ListNodeRisksResponse{HasSucceeded: true, Risks: risks}
	split := &api.ListNodeRisksResponse{HasSucceeded: true, Risks: risks, Advice: []string{"Join them."}}
	note := func(before, after *api.ListNodeRisksResponse) string {
		var out strings.Builder
		noteNodeRisks(&out, before, after)
		return out.String()
	}
	require.Contains(t, note(unborn, joined), "shop.test")
	require.Contains(t, note(joined, split), "Join them.")
	require.Empty(t, note(joined, joined))
	require.Empty(t, note(split, split))
	require.Empty(t, note(unborn, nil))
}
