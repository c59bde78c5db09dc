package together

import (
	"slices"
	"testing"
)

// waitingCanary returns a script after which the database is on n2, and a release that adds features waits.
func waitingCanary(always, added string) []string {
	return []string{
		"deploy shop db canary " + always, "wait 2m", "orch volume move shop/data n2",
		"deploy shop db canary tag=2 " + always + " " + added, "wait 3m", "orch rollout ls => promote shop/web",
	}
}

func TestAVolumeMovesBesideAReleaseOfOtherServices(t *testing.T) {
	expectAll(t, append(waitingCanary("migrate", ""),
		"orch node drain n2 --volumes --wait => (?s)Moved shop/data.*is drained",
		"orch rollout promote shop/web", "orch rollout watch shop/web",
	))
	for signal, outcome := range map[string]string{"promote": "succeeded", "abort": "rolled.back"} {
		for _, delay := range []string{"0s", "500ms", "1s", "2s", "5s"} {
			expectAll(t, slices.Concat(waitingCanary("migrate", ""), []string{
				"orch volume move shop/data n3 --detach &", "wait " + delay, "orch rollout " + signal + " shop/web",
				"wait 5m", "orch rollout ls => shop/web .*" + outcome,
				"orch volume move shop/data n3 => already", "has shop/db.1",
			}))
		}
	}
}

func TestAReleaseBlocksTheVolumesThatItAffects(t *testing.T) {
	for _, feature := range []string{"upgrade", "snapshot", "near", "report"} {
		t.Run(feature, func(t *testing.T) {
			expectAll(t, append(waitingCanary("", feature),
				"orch volume move shop/data n3 => error: .*release 2 .* is in progress.*rollout promote shop/web"))
		})
	}
}
