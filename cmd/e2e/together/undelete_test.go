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
