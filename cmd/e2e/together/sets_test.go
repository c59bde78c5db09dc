package together

import "testing"

// TestAStackComesBackAsOne runs scripts after the database and the uploads of a stack were moved to two nodes.
func TestAStackComesBackAsOne(t *testing.T) {
	const serves = `orch service ls => (?s)shop/db +replicated +1/1.*shop/web +replicated +2/2`
	for name, script := range map[string][]string{
		"from a restore, which is reversed": {
			"wait 10m",
			"orch volume restore shop => (?s)shop/data on n2 .*until the tasks stop.*shop/uploads on n3 .*" +
				"Restored shop/data, shop/uploads on n2, n3.*shop/data has lost .*`orch volume undelete shop`",
			serves,
			"orch volume undelete shop => (?s)Restored volume shop/data on n2.*Restored volume shop/uploads on n3",
			"wait 2m", serves,
		},
		"from a restore that lacks room at first": {
			"wait 10m", "fill n2",
			"orch volume restore shop => (?s)error: .*`orch volume move shop/data`, and then run the same restore",
			"orch volume move shop/data", "orch volume restore shop => Restored shop/data, shop/uploads", serves,
		},
		"unless that is cancelled": {
			"orch volume restore shop --detach &", "orch volume restore shop --cancel => (?s)shop/data.*shop/uploads",
			"orch volume undelete shop --node n2 => error: .*need a volume",
		},
		"from a lost node": {
			"orch volume move shop/uploads n2", "deploy team-app db", "orch volume move team-app/data n2", "down n2",
			"wait 10m", "orch volume restore shop => error: .*`orch volume recover shop/data`",
			"orch volume recover --from n2 => (?s)Recovered shop/data.*Recovered shop/uploads.*" +
				`"team-app/data" has no backup`,
			"wait 2m", serves, "orch volume recover --from n1 => error: .*no lost volume",
		},
		"or with a warning, to which the end refers": {
			"down n3", "wait 10m",
			"orch volume recover --from n3 => (?s)files that are missing[^\n]*;\n  if node n3 comes back.*" +
				"Recovered shop/uploads[^\n]*\nSee the warnings above[.]\nThe volumes of n3 are back",
		},
		"and with the files that a move has left behind since the backup": {
			"wait 10m", "orch volume move shop/uploads n1", "down n1", "wait 10m",
			"orch volume recover --from n1 => (?s)files that are missing.*the copy that a move left on n3.*" +
				"`orch volume export shop/uploads --node n3 --generation 1 .*if node n1 comes back",
			"orch volume ls --trash => shop/uploads +n3 .*moved to node",
		},
		"even after a recovery that has failed": {
			"wait 10m", "orch volume move shop/uploads n1", "down n1", "wait 10m", "target unreachable",
			"orch volume recover --from n1 => error: ", "target works", "wait 10m",
			"orch volume recover --from n1 => the copy that a move left on n3",
		},
		"as the list of volumes advises": {
			"down n3", "wait 1m",
			"orch volume ls => bring node n3 back.*gone for good, `orch volume recover shop/uploads`",
			"orch volume recover shop/uploads",
		},
		"and its old copy isn't on a new node with that name": {
			"down n3", "wait 10m", "orch volume recover --from n3", "orch node rm n3", "wipe n3",
			"orch volume ls --trash => its node was removed; orphaned",
			`orch volume undelete shop => the copy of volume "shop/uploads" in the trash is on node "n3", which was`,
			"up n3", "orch volume ls --trash => it was on an earlier node n3, which was removed; orphaned",
		},
		"without a volume that nothing uses": {
			"orch volume restore shop/data --as shop/copy", "down n2", "wait 10m",
			"orch volume recover --from n2 => no service uses: shop/copy.*`orch node rm n2 --abandon-volumes`",
			"orch node rm n2 --abandon-volumes",
		},
		"but not from a set that lacks its files": {
			"down n3", "wait 10m",
			`orch backup run shop => (?s)"shop/uploads": node n3 is down.*shop/data.*is complete.*error: .*incomplete`,
			"orch backup run shop --detach => error: .*incomplete",
			"orch backup run shop/uploads => ^error: .*node n3 is down",
			"orch volume restore shop => ^error: .*as a whole.*such as shop/data",
			"up n3", "orch volume restore shop => shop/data is newer, but is skipped, as its set is incomplete",
		},
		"from a set that a returning node has completed": {
			"down n3", "wait 10m", "orch backup run shop => error: .*incomplete", "up n3", "wait 2m",
			"orch volume restore shop => ^Volume shop/data.*\n.*[(]2m ago",
		},
		"from files that were backed up without their database": {
			"down n2", "wait 10m", "orch backup run shop => (?s)node n2 is down.*up shop/uploads.*error: .*incomplete",
			"orch volume recover shop/data", "orch volume restore shop", serves,
		},
		"but not from a volume's options": {
			"orch volume restore shop --node n1 => error: .*only takes --at", "orch backup run data => isn't deployed",
		},
	} {
		t.Run(name, func(t *testing.T) {
			expectAll(t, append([]string{
				"deploy shop db uploads copies=one backup", "wait 2m", "orch volume move shop/data n2",
				"orch volume move shop/uploads n3", "orch backup run shop => (?s)up shop/data.*up shop/uploads",
			}, script...))
		})
	}
}
