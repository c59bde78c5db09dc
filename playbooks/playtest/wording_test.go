package playtest

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

func TestWaitsForADownNodeKeepTheirWording(t *testing.T) {
	const down = `node "n1", which holds volume "s/data", is down: bring it back, or start on an empty one with ` +
		"`orch volume abandon s/data --node n1`"
	wait := phrase.VolumeOnDownNode("s/data", "n1")
	for today, released := range map[*api.Phrase]string{
		wait:                                     down,
		phrase.BackedUp("s/data", wait):          phrase.Text(phrase.Recoverable("s/data", phrase.Quote(down))),
		phrase.ReplicaOnDownNode("s/data", "n1"): phrase.Text(phrase.ReplicaLost("s/data", "n1")),
	} {
		assert.EqualValues(t, released, releasedText(phrase.Text(today)))
	}
}
