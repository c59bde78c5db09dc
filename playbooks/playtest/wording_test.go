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

func TestAMissedSignalKeepsItsWording(t *testing.T) {
	const late = "it took longer than its deadline (2030-01-01T13:00:00Z): "
	for today, released := range map[string]string{
		"no operator promoted s/web":           "waits for an operator: orch rollout promote s/web",
		"no operator sent s/web the signal go": "waits for an operator: orch rollout signal s/web go",
	} {
		assert.EqualValues(t, late+released, releasedText(late+today))
	}
}

func TestRefusedMovesKeepTheirWording(t *testing.T) {
	const (
		removed = `cannot move volume "s/a": its node "n1" was removed; let the node join again, `
		missing = `cannot move volume "s/a": it is missing on node "n1"; put it back, `
		tied    = `cannot move volume "s/a": it is tied to "s/b", which is missing on node "n1"; put it back, `
		trashed = `volume "s/a" is in the trash`
		busy    = `cannot move volume "s/a": release 2 of stack "s" is in progress; try again when it has ended`
		stop    = "the tasks would be stopped for about 41.1s (1.1s for the last pass"
		tooLong = "), longer than the limit of 20s; "
		restore = "restore a backup with `orch volume import`, or "
	)
	for today, released := range map[string]string{
		removed + orImport: removed + restore + "give the data up with `orch volume abandon s/a`",
		missing + orImport: missing + restore + "give it up with `orch volume abandon s/a`",
		tied + orImport:    tied + restore + "give it up with `orch volume abandon s/b`",
		trashed:            trashed + "; `orch volume undelete s/a` brings it back",
		busy:               busy + " (`orch rollout abort` ends a rollout that is stuck)",

		stop + ", plus the time that they take to start" + tooLong + "to accept that": stop + tooLong +
			"it keeps copying in case the load drops; to accept that",
	} {
		assert.EqualValues(t, released, releasedText(today))
	}
}
