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
