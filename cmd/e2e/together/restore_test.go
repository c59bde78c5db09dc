package together

import "testing"

func TestAFailedRestoreKeepsALaterStackFromStartingEmpty(t *testing.T) {
	const restore = "orch volume restore shop/data --as team-app/data"
	for _, wayOut := range []string{restore, "orch volume rm team-app/data"} {
		expectAll(t, []string{
			"deploy shop db backup", "wait 2m", "target fails", restore + " => error: .*fails", "wait 2h",
			"deploy team-app db", "wait 2m", "orch service ls => team-app/db +replicated +0/1",
			"target works", wayOut, "wait 2m", "orch service ls => team-app/db +replicated +1/1",
		})
	}
}

func TestARecoverySkipsDiscardedDataAfterTwoMoves(t *testing.T) {
	expectAll(t, []string{
		"deploy shop db backup", "wait 2m", // the backup of the data that is kept is taken on n1
		"orch volume restore shop/data --node n2", "orch backup run shop", "target fails", "orch volume undelete shop",
		"orch volume move shop/data n2", "orch volume move shop/data n3", "down n3", "target works", "wait 2m",
		`orch volume recover shop/data => taken .* on n1,`,
	})
}
