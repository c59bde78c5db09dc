package library

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The archive's health check warns about a damaged file, until the work that needs it has succeeded again.
func TestArchiveWarnings(t *testing.T) {
	// Without find, every timer counts as expired, so the check doesn't allow a minute for a failover.
	const checkLater = "find() { :; }; . $scripts/archive/check.sh"
	const check = "sh $scripts/archive/check.sh"

	t.Run("cannot compare", func(t *testing.T) {
		s := newSandbox(t)
		s.must("create_server; archive_after ''; mv volume/1/source .; touch volume/1/source; set +e; receive_once")
		require.Regexp(t, "^orch-warning: .*cannot compare its WAL.*\n.*pitr reset`$", s.must(checkLater))

		s.must("mv source volume/1; archive_after 'await test ! -e tmp/pitr/problem'")
		require.Empty(t, s.must(check))
	})

	t.Run("cannot read", func(t *testing.T) {
		s := newSandbox(t)
		s.must("make_history 1 1; make_history 2 2")
		for _, name := range []string{"1/last", "1/wal", "2/wal/000000010000000000000002", "2/base-2/time"} {
			s.must("chmod u-r volume/" + name)
			assert.Regexp(t, `^orch-warning: the archive cannot read \S+/`+name+", ", s.must(check))
			_, said, err := s.run("run_pitr ls")
			assert.Error(t, err)
			assert.Contains(t, said, name)
			s.must("chmod u+r volume/" + name)
		}
		require.Empty(t, s.must(check))
	})

	t.Run("a hole", func(t *testing.T) {
		const look = "sh $scripts/archive/base.sh 1;" + check
		s := newSandbox(t)
		s.must(`create_server; archive_after 'fill_segments 2'
			stop_server; promote_server; archive_after 'fill_segments 1'`)
		require.Empty(t, s.must(look), "the partial segment at a fork isn't a hole")

		segment := s.must("ls volume/1/wal/00000002???????????????? | head -n 1")
		s.must("cp " + segment + " intact")
		for _, damage := range []string{"rm ", "truncate -s 8K "} {
			require.Regexp(t, "^orch-warning: the archive lacks WAL.*\n.*pitr reset`", s.must(damage+segment+";"+look))
			require.Empty(t, s.must("cp intact "+segment+";"+look))
		}
	})

	t.Run("a switch", func(t *testing.T) {
		s := newSandbox(t)
		during, _, _ := s.run(`load switch
			find_servers() { :; }
			on_server() { echo ok; }
			sleep() { ` + check + `; kill -KILL $$; }
			switch db old 7`)
		require.Contains(t, during, "orch-warning: a restore is in progress")
		require.Empty(t, s.must(check), "the command was killed")
	})

	t.Run("a slow backup", func(t *testing.T) {
		s := newSandbox(t)
		require.Empty(t, s.must("load; touch volume/.usable; sh $scripts/archive/settle.sh;"+check))
		require.Contains(t, s.must(checkLater), "may cost more than five minutes")
	})

	t.Run("a first base backup is retried without a delay", func(t *testing.T) {
		s := newSandbox(t)
		s.must("create_server; load; mkdir volume/1; echo failed >$RUN/base-problem")
		require.Equal(t, "orch: took a base backup for history 1", s.must("sh $scripts/archive/base.sh 1;"+check))
	})

	t.Run("cannot prune", func(t *testing.T) {
		const prune = "sh $scripts/archive/base.sh || :"
		s := newSandbox(t)
		s.must("make_history 1 1; echo damaged >volume/1/last;" + prune)
		require.Regexp(t, "^orch-warning: .*delete old history.*\n.*orch logs shop/db-archive`$", s.must(check))

		s.must("echo 19 >volume/1/last;" + prune)
		require.Empty(t, s.must(check))
	})
}

// PostgreSQL takes a segment that its restore_command fails to copy for the end of the WAL.
func TestAReplayNamesAnUnreadableSegment(t *testing.T) {
	s := newSandbox(t)
	s.must("create_server; archive_after 'fill_segments 2'; chmod 0 volume/1/wal/*.partial")
	_, said, err := s.run("sh $scripts/archive/pitr.sh verify")
	require.Error(t, err)
	require.Regexp(t, `Cannot read the WAL of history 1.*wal/\w+\.partial.*Permission denied`, said)
	require.NotContains(t, said, "If WAL is missing")

	s.must("chmod 600 volume/1/wal/*; sh $scripts/archive/pitr.sh verify")
}

// A running server gets newer scripts without a restart, so it must say in time that its next start will fail.
func TestMariaDBWarnsOfAMissingVersionFile(t *testing.T) {
	const check = "MARIADB_PASSWORD_FILE=password sh lib/mariadb/scripts/health.sh"
	s := newSandbox(t)
	s.install("image/mariadb", []byte("#!/bin/sh"))
	require.Regexp(t, "^orch-warning: .*start again\n.*mariadb-upgrade", s.must(check))
	require.Empty(t, s.must("printf 10.6.2-MariaDB >volume/mysql_upgrade_info;"+check))
}
