package together

import (
	"slices"
	"testing"
	"time"
)

// TestRepeatedCommands interrupts each command, repeats it while the cluster works, and again when that is done.
func TestRepeatedCommands(t *testing.T) {
	for command, test := range map[string]struct{ trouble, meanwhile, afterward string }{
		"volume move shop/data n1":           {"", "Moved shop/data", "already"},
		"node drain n2 --volumes":            {"", "Moved shop/data", "^Node n2 is draining"},
		"volume restore shop":                {"", "Restored shop/data", "already restored"},
		"volume restore shop/data":           {"", "Restored shop/data", "already restored"},
		"backup run shop":                    {"", "is complete", "is complete"},
		"stack stop shop":                    {"", "is stopped", "is stopped"},
		"volume recover --from n2":           {"n2 is down", "Recovered shop/data", "^Nothing to recover"},
		"volume recover shop/data":           {"n2 is down", "Recovered shop/data", "error: .*recovered.*--backup"},
		"volume recover shop/data --from n2": {"n2 is down", "Recovered shop/data", "error: .*already recovered"},
		"rollout promote shop/web":           {"a canary waits", "error: admin has already sent", "already sent"},
	} {
		t.Run(command, func(t *testing.T) {
			line := "orch " + command
			expectAll(t, slices.Concat(spreadSetup, troubles[test.trouble], []string{
				line + " &", line + " => " + test.meanwhile, line + " => " + test.afterward,
			}))
		})
	}
	expectAll(t, []string{"orch node rm n3 --force", "orch node rm n3 --force => error: .*already removed"})
	const purge = "orch volume purge shop/data --node n1"
	expectAll(t, []string{
		"deploy shop db", "orch volume move shop/data n2", purge, purge + " => error: .*no copy left in the trash",
	})
}

func TestRepeatedReplayIsNamed(t *testing.T) {
	inSpreadCluster(t, []string{"deploy team-app db backup history", "wait 10m"}, func(c *cluster) {
		restore := "orch volume restore team-app --at " + c.Now.Add(-time.Minute).Format(time.RFC3339)
		c.expect(restore)
		c.expect(restore + " => team-app/data was already restored")
	})
}
