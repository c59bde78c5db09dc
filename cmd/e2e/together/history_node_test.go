package together

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAHistoryIsKeptAwayFromItsDatabase(t *testing.T) {
	c := play(t, func(c *cluster) {
		c.succeed("deploy shop db backup history", "wait 10m")
		db := c.nodeOf("shop/db.1")
		assert.NotEqual(t, db, c.nodeOf("shop/archive.1"))

		note := c.succeed("orch volume move shop/log "+db, "wait 2m", "orch doctor")
		assert.Contains(t, note, "it is the history of shop/data")
		move := regexp.MustCompile("orch volume move [^`]*").FindString(note)
		assert.NotContains(t, c.succeed(move, "wait 2m", "orch doctor"), "history")

		c.succeed("down "+db, "wait 10m")
		report, _ := c.run("orch doctor")
		assert.Regexp(t, `its\s+history\s+on\s+`+c.nodeOf("shop/archive.1"), report)
		c.succeed("orch volume recover --from "+db, "wait 2m")
		assert.NotContains(t, []string{db, c.nodeOf("shop/archive.1")}, c.nodeOf("shop/db.1"))
	})
	require.NoError(t, c.fault)
}

func TestDoctorNotesARestoreInProgress(t *testing.T) {
	c := play(t, func(c *cluster) {
		c.succeed("deploy shop db backup history", "wait 30m", "orch volume restore shop --at 10m --detach &")
		during, _ := c.run("orch doctor -o json")
		assert.Contains(t, during, "restore_running")
		assert.NotContains(t, c.succeed("wait 10m", "orch doctor -o json"), "restore_running")
	})
	require.NoError(t, c.fault)
}

func TestAnArchiveIsMentionedBeforeItsDatabaseIsGivenUp(t *testing.T) {
	expectAll(t, []string{
		"deploy shop db backup upgrade history tag=bad", "down n2", "wait 10m",
		"orch doctor => (?s)archive of shop/data may have.*--abandon-volumes.*error: ",
	})
}
