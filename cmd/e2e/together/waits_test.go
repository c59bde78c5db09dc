package together

import "testing"

// TestCommandsWaitForTheirEffects runs commands that restart tasks, or that waiting can't help.
func TestCommandsWaitForTheirEffects(t *testing.T) {
	for name, script := range map[string][]string{
		"a drain that can never finish": {
			"orch node pause n1", "orch node pause n3", "deploy shop members", "wait 2m",
			"orch node activate n1",
			"orch node drain n2 --stop --wait => error: .*can't finish.*waiting can't help",
		},
		"a drain that stops a service": {
			"deploy shop db", "wait 2m", "orch volume move shop/data n2",
			"orch node drain n2 --stop --wait => (?s)Warning: shop/db is down.*Node n2 is drained",
		},
		"the drain of a dead node": {
			"deploy shop", "down n2", "wait 10m",
			"orch node drain n2 --stop --wait => (?s)Warning: .*node n2 is down.*Node n2 is drained",
		},
		"an undelete whose tasks can't start": {
			"deploy shop db", "wait 2m", "orch volume move shop/data n2", "orch volume move shop/data n3",
			"orch node drain n2 --stop", "orch volume undelete shop => Warning: shop/db is down",
		},
		"a restore into a stack that has never started": {
			"deploy shop db backup", "wait 2m", "orch backup run shop", "orch stack rm shop",
			"orch volume rm shop/data", "orch node pause n1", "orch node pause n2", "orch node pause n3",
			"deploy shop db backup ssd", "orch node activate n3 &",
			"orch volume restore shop/data => (?s)Restored shop/data.*Warning: shop/web is down",
		},
		"a start that needs a dead node": {
			"deploy shop db global", "wait 2m", "orch volume move shop/data n2", "orch stack stop shop",
			"down n2", "wait 10m", `orch stack start shop => (?s)error: .*did not converge.*"n2".* is down`,
			"up n2", "wait 0s", "orch stack start shop => web: running",
		},
		"a recovery that is repeated": {
			"deploy shop db backup", "wait 2m", "orch volume move shop/data n2", "orch backup run shop",
			"down n2", "wait 10m", "orch volume recover --from n2 => Recovered shop/data",
			"orch volume recover --from n2 => ^Nothing to recover",
			"orch volume recover --from typo => error: there is no node .typo.",
			"orch volume abandon --replicas --node typo => error: there is no node .typo.",
			"orch volume recover --from n3 => error: .*no lost volume",
		},
	} {
		t.Run(name, func(t *testing.T) { expectAll(t, script) })
	}
}

func TestAStartDoesNotWaitForTheGlobalTaskOfADeadNode(t *testing.T) {
	expectAll(t, []string{
		"deploy shop global", "down n3", "wait 3m", "orch stack stop shop",
		`orch stack start shop => (?s)Converged.*node "n3" is down`,
	})
}

func TestAServiceThatWaitsForASickNodeIsListedUnderIt(t *testing.T) {
	expectAll(t, []string{
		"deploy shop db", "wait 2m", "orch volume move shop/data n2", "orch stack stop shop", "stop-docker n2",
		"wait 2m", "orch stack start shop --timeout 10s => error", "wait 2m",
		"orch doctor => (?s)node n2: Docker can't be used.*As a result:.*shop/db.*shop/web.*orch: 1 problem",
	})
}
