package together

import (
	"slices"
	"testing"
)

func TestARepeatedUndeleteDoesNotApplyTheRestoreAgain(t *testing.T) {
	const refused = "orch volume undelete shop => in progress.*" +
		"`orch volume undelete shop/data --node \\S+ --generation 1`"
	const reapplied = " => Restored volume shop/data"
	for name, script := range map[string][]string{
		"until the first has ended": {refused, "wait 2m", "orch volume undelete shop" + reapplied},
		"unless it names a volume":  {"orch volume undelete shop/data --generation 1" + reapplied},
	} {
		t.Run(name, func(t *testing.T) {
			expectAll(t, slices.Concat([]string{
				"deploy shop db uploads copies=one backup history", "wait 2m", "orch backup run shop", "wait 30m",
				"orch volume restore shop --at 10m", "wait 2m", "orch volume undelete shop &",
			}, script, []string{"wait 2m"}))
		})
	}
}

func TestAnUndeleteSaysWhatItReverses(t *testing.T) {
	reverses := func(noun string) string {
		return "orch volume undelete shop => (?s)This reverses the " + noun + ` of \S+ \S+ UTC, so what was written ` +
			"since then goes to the trash"
	}
	const restore = "orch volume restore shop --at 10m"
	for name, script := range map[string][]string{
		"a restore": {restore, "wait 2m", reverses("restore"), "wait 2m", reverses("undelete") + ".*a restore again"},
		"a move of restored data": {
			restore, "wait 2m", "orch volume move shop/data n3", "wait 2m",
			reverses("move"), "wait 2m", reverses("undelete") + ".*applies a move again",
		},
		"a move before a restore that has failed": {
			"orch volume move shop/data n3", "wait 30m", "fill n3", restore + " => error: ", "up n3", reverses("move"),
		},
		"a recovery": {
			"down n2", "wait 10m", "orch volume recover --from n2", "up n2", "wait 2m",
			reverses("recovery"), "wait 2m", reverses("undelete") + ".*applies a recovery again",
		},
	} {
		t.Run(name, func(t *testing.T) {
			expectAll(t, slices.Concat([]string{
				"deploy shop db uploads copies=one backup history", "wait 2m", "orch backup run shop", "wait 30m",
			}, script, []string{"wait 2m"}))
		})
	}
}
