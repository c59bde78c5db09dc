package together

import (
	"slices"
	"testing"
)

// TestAHistoryBringsTheDatabaseBack runs scripts on a stack with its history on n1, its database on n2 and its uploads
// on n3. The database's own backup is half an hour old. The rules in history_rules_test.go judge the data.
func TestAHistoryBringsTheDatabaseBack(t *testing.T) {
	const serves = `orch service ls => (?s)shop/db +replicated +1/1.*shop/web +replicated +2/2`
	for name, script := range map[string][]string{
		"when its node has died": {
			"down n2", "wait 2m", "orch volume recover --from n2 => (?s)shop/log.*Recovered shop/data",
		},
		"when the history has died with it": {
			"orch volume move shop/log n2", "orch backup run shop/log", "wait 2m", "down n2", "wait 2m",
			"orch volume recover --from n2 => (?s)shop/log.*Recovered shop/data",
		},
		"but leaves it alone when only the uploads are lost": {
			"down n3", "wait 2m",
			"orch volume recover --from n3 => (?s)files that are missing.*Recovered shop/uploads.*See the warnings",
		},
		"to the time before a wrong DELETE, and forward again": {
			"orch volume restore shop --at 10m => (?s)shop/log.*`orch volume undelete shop`", "wait 2m", serves,
			"orch volume undelete shop => Restored volume shop/data on n2",
		},
		"reversibly, even if the application doesn't start on it": {"regret shop"},
		"without the data of a restore that was reversed": {
			"orch volume restore shop --at 10m", "wait 2m", "orch volume undelete shop &", "down n2", "wait 2m",
			"orch volume recover --from n2 => (?s)shop/log.*Recovered shop/data",
		},
		"with what it wrote between an undelete and the stop of its stack": {
			"regret shop", "wait 5m", "orch stack stop shop", "down n2", "wait 2m",
			"orch volume recover --from n2 => (?s)estimated.*shop/data has every commit", "orch stack start shop",
		},
		"from its backup, if it hasn't run since that was restored": {
			"orch stack stop shop", "orch volume restore shop/data", "wait 5m", "down n2", "wait 2m",
			"orch volume recover --from n2 => (?s)gets a backup instead.*Recovered shop/data", "orch stack start shop",
		},
	} {
		t.Run(name, func(t *testing.T) {
			expectAll(t, slices.Concat([]string{
				"deploy shop db uploads copies=one backup history", "wait 2m",
				"orch volume move shop/data n2 => n2", "orch volume move shop/uploads n3 => n3",
				"orch volume move shop/log n1 => n1", "orch backup run shop", "wait 30m", "wait 2m",
			}, script, []string{"wait 2m", serves}))
		})
	}
}
