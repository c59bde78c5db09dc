package render

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

func TestTheSilenceOfADeadNodeIsNotShownAsItsPresentOne(t *testing.T) {
	dead := phrase.Worded(&api.Node{Status: api.NodeDown, StatusReasonPhrase: phrase.NoHeartbeat(3 * time.Second)})
	require.Equal(t, "first noticed: no heartbeat for 3s", NodeStatusReason(dead))
	require.Empty(t, NodeStatusReason(&api.Node{Status: api.NodeUp}))
}
