package web

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnUnusedCopyIsNotShownAsOK(t *testing.T) {
	c := newStorageCluster()
	c.volume.Unused = true
	state, why := (&volumeList{}).badge(c.volume)
	require.Equal(t, badge{"unused", idle}, state)
	require.Contains(t, why, "`orch volume rm shop/data --node n1`")
}
