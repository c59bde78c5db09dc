package library

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A server goes on with a switch whose command was killed, and serves the old data for some more seconds.
func TestUndoAfterInterruptedSwitch(t *testing.T) {
	const prepare = `create_server
		echo "$top older 1000000" >volume/undo
		echo "7 $top newer $(date +%s)000000" >volume/undo.pending
		`
	const undo = `
		run_pitr undo 2>&1 | grep -c 'add --yes' >/dev/null
		cut -d ' ' -f 2 volume/undo`

	t.Run("the switch happens", func(t *testing.T) {
		require.Equal(t, "newer", newSandbox(t).must(prepare+"sleep() { printf 7 >$PGDATA/orch_restore; }"+undo))
	})
	t.Run("the switch never happens", func(t *testing.T) {
		require.Equal(t, "older", newSandbox(t).must(prepare+"hurry"+undo))
	})
}

// Right after a restore, the former primary may still be copying the new data.
func TestUndoWaitsForTheServerThatHasTheData(t *testing.T) {
	const prepare = `create_server; ORCH_PG_MEMBERS=db
		echo "$top/starting old 1000000" >volume/undo
		`
	t.Run("it starts", func(t *testing.T) {
		out, messages, _ := newSandbox(t).run(prepare + "sleep() { ln -s $top $top/starting; }; run_pitr undo --yes")
		require.Contains(t, out, "Waiting for")
		require.Contains(t, messages, "cannot switch to that data: ", "the server says that it has no such data")
	})
	t.Run("it stays away", func(t *testing.T) {
		_, messages, err := newSandbox(t).run(prepare + "hurry; run_pitr undo --yes")
		require.Error(t, err)
		require.Contains(t, messages, "Try again once")
	})
}

// An operator who is told that the archive is empty may well reset it.
func TestListOfUnreadableHistory(t *testing.T) {
	s := newSandbox(t)
	s.must("make_history 1 1; echo damaged >volume/1/last")
	list, messages, err := s.run("run_pitr ls")
	require.Error(t, err)
	require.Empty(t, list)
	require.Contains(t, messages, "Cannot read history 1.")

	s.must("make_history 2 2")
	list, _, err = s.run("run_pitr ls")
	require.Error(t, err)
	require.Contains(t, list, "History 2: from")
}

func TestInterruptedSwitchSaysThatItContinues(t *testing.T) {
	_, messages, err := newSandbox(t).run(`load switch
		find_servers() { :; }
		on_server() { echo ok; }
		sleep() { kill $$; }
		switch db old 7`)
	require.Error(t, err)
	require.Contains(t, messages, "doesn't stop the switch")
}

// Deleting an old base backup can take minutes, and must not make a restore fail.
func TestCommandWaitsForPruning(t *testing.T) {
	out := newSandbox(t).must(`load
		exec 7>$RUN/lock; flock 7
		flock() { # the pruning ends after a minute
			if [ "$1" = -w ] && [ "$2" -gt 60 ]; then command flock -u 7; fi
			command flock -n "${3:-$2}"
		}
		run_pitr copy stop`)
	require.Contains(t, out, "There is no copy now.")
}

// The WAL of a history reaches further than its last noted time, so its end may have the mistake that is to be undone.
func TestATimeAfterTheEndOfAHistory(t *testing.T) {
	const locate = `locate_time() { (load when; locate "$1"); }; `
	for name, c := range map[string]struct{ base, last, safe string }{
		"within a second":           {"1000000", "16470000", "1970-01-01 00:00:16 UTC"},
		"on a whole second":         {"1000000", "16000000", "1970-01-01 00:00:15 UTC"},
		"just after its first base": {"16200000", "16470000", "1970-01-01 00:00:16.200000 UTC"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSandbox(t)
			s.must("make_history 1 1; echo " + c.base + " >volume/1/base-1/time; echo " + c.last + " >volume/1/last")
			_, said, err := s.run(locate + "locate_time '1970-01-01 00:00:18 UTC'")
			require.Error(t, err)
			require.Regexp(t, "end-1 in place of the time.*may include commits after", said)
			require.Contains(t, said, `use "`+c.safe+`"`)
			s.must(locate + "locate_time '" + c.safe + "'")
		})
	}
}
