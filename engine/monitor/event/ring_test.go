package event_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/monitor/event"
)

func TestAnEventOfAnotherNodeIsNoRepeat(t *testing.T) {
	const dropRepeats = true
	ring := event.NewRing()
	repaired := func(node string) *api.Event { return &api.Event{Type: "engine.repaired", Node: node, Message: "why"} }
	require.True(t, ring.Note(dropRepeats, repaired("a")))
	require.True(t, ring.Note(dropRepeats, repaired("b")))
	require.False(t, ring.Note(dropRepeats, repaired("a")))
}
