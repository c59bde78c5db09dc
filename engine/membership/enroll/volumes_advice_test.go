package enroll

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestAdviceWhileDownOnlySuggestsADrainForDataThatCanMove(t *testing.T) {
	data := nodeData{perNode: &api.Volume{Id: "app/logs", PerNode: true}}
	require.Contains(t, data.adviceWhileDown("a"), "`orch volume export app/logs --node a` can save a copy")
	data.movable = &api.Volume{Id: "app/db"}
	require.Contains(t, data.adviceWhileDown("a"), "`orch node drain a --volumes` can move it")
}
