package together

import "testing"

// TestALostReplica runs scripts as TestRenamedVolumesKeepTheirData does, after the first of three replicas, which has a
// backup, was moved to n2.
func TestALostReplica(t *testing.T) {
	const deploy, abandon = "deploy shop members backup", "orch volume abandon --replicas --node n2"
	const refilled = `orch service ls => shop/member +replicated +3/3`
	for name, script := range map[string][]string{
		"is filled by its peers": {
			"down n2", "wait 30s", abandon + " => error: .*only been down for", "wait 2m",
			"orch volume recover shop/member-1 => error: .*newer data.*`" + abandon + "`",
			"orch volume restore shop/member-1 => error: .*newer data", "orch node rm n2 => `" + abandon + "`",
			abandon + " => shop/member-1 on n2 is abandoned", "wait 2m", refilled,
		},
		"is filled by its peers when its node is recovered": {
			"down n2", "wait 30s", "orch volume recover --from n2 --detach => error: .*only been down for",
			"orch volume recover --from n2 => (?s)member-1 starts empty once n2 .* are back", "wait 2m", refilled,
		},
		"isn't given up early with its node": {
			"down n2", "wait 30s", "orch node rm n2 --abandon-volumes => error: .*only been down for", "wait 2m",
			"orch node rm n2 --abandon-volumes", "wait 2m", refilled,
		},
		"in a stopped stack": {
			"deploy team-app members", "wait 2m", "orch stack stop shop", "down n2", "wait 6m",
			"orch volume inspect shop/member-1 => `orch stack start shop`",
			abandon + " => (?s)team-app/member-. on n2 is abandoned.*`orch stack start shop`",
			"orch stack start shop &", "wait 2m", abandon, "wait 2m", refilled,
		},
		"after a release without it was rolled back": {
			"deploy shop tag=bad", "down n2", "wait 3m", abandon, "wait 2m", refilled,
		},
		"gets its backup if no peer is left": {
			"orch volume move shop/member-2 n2", "orch volume move shop/member-3 n2", "down n2", "wait 3m",
			abandon + " => `orch volume recover shop/member-1`", "orch volume recover shop/member-1",
		},
	} {
		t.Run(name, func(t *testing.T) {
			expectAll(t, append([]string{deploy, "wait 2m", "orch volume move shop/member-1 n2",
				"orch backup run shop/member-1"}, script...))
		})
	}
}

func TestAStackStartsAfterARollback(t *testing.T) {
	expectAll(t, []string{
		"deploy shop db", "wait 2m", "deploy shop db tag=bad", "orch stack stop shop",
		`orch stack start shop => (?s)web: running 2/2.*Converged.*Release 2 was rolled back earlier`,
		"orch status shop => rolled back", "deploy team-app tag=bad", "orch stack stop team-app",
		"orch stack start team-app => did not converge",
	})
}
