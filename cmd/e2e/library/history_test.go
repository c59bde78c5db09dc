package library

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/dispatch"
	"orch/engine/spec"
	"orch/internal/shellwords"
	"orch/internal/testneed"
)

func TestEngineHasTheLibrarysScripts(t *testing.T) {
	const engine = "../../../engine/dispatch"
	fresh := t.TempDir()
	generate := exec.Command("sh", "postgres/generate.sh", fresh)
	generate.Dir = engine
	require.NoError(t, generate.Run())
	isCurrent := assert.ObjectsAreEqual(readFiles(t, fresh), readFiles(t, engine+"/postgres/generated"))
	require.True(t, isCurrent, "run `go generate ./engine/dispatch`")
}

// newHistorySandbox returns a sandbox whose code can use the engine's commands and testdata/history.sh.
func newHistorySandbox(t *testing.T) *sandbox {
	s := newSandbox(t)
	commands := dispatch.HistoryCommands(spec.History{})
	for name, words := range map[string][]string{"spans": commands.Spans, "replay": commands.Replay} {
		script := "#!/bin/sh\nexec"
		for _, word := range words {
			require.False(t, api.PerTask(word), "orch would take a part of the script for a placeholder")
			script += " " + shellwords.Quote(word)
		}
		s.install("engine/"+name, []byte(script))
	}
	files := readFiles(t, "testdata")
	s.install("fixtures.sh", append(files["fixtures.sh"], files["history.sh"]...))
	return s
}

// installRelease replaces the library with the one that a release has deployed.
func (s *sandbox) installRelease(commit string) {
	dir := s.t.TempDir()
	require.NoError(s.t, exec.Command("tar", "xzf", "../compat/testdata/library/"+commit+".tar.gz", "-C", dir).Run())
	s.installFolder(dir, "lib")
}

const archiveAnUpdate = `create_server
	archive_as 1 'query "CREATE TABLE t AS SELECT 1 n"; now >target; query "UPDATE t SET n = 2"'
	`

func TestReplayAndUndelete(t *testing.T) {
	for release, afterUndelete := range map[string]string{
		"current":  "1:closed 2:closed 3:open",
		"0ec9466c": "1:closed 2:closed,replaced 3:open",
	} {
		t.Run(release, func(t *testing.T) {
			s := newHistorySandbox(t)
			if release != "current" {
				s.installRelease(release)
			}
			s.must(archiveAnUpdate)
			span := strings.Fields(s.must("engine/spans"))[0]

			s.must("capture; replay_incoming " + span + " $(cat target)")
			require.Equal(t, api.ReplayResultFile+"\npgdata", s.must("ls -A incoming"))
			require.Equal(t, span+" "+s.must("cat target"), s.must("cat incoming/"+api.ReplayResultFile))
			require.Equal(t, "700", s.must("stat -c %a incoming/pgdata"))
			require.NotRegexp(t, "signal|backup_|postmaster", s.must("ls incoming/pgdata"))

			s.must(`swap_volumes; answers 1 'TABLE t'; answers 1 'SELECT count(rolpassword) FROM pg_authid'
				archive_as 2 'query "UPDATE t SET n = 3"'`)
			require.Equal(t, "1:closed 2:open", s.must("list_histories"))

			s.must("swap_volumes; answers 2 'TABLE t'; archive_as 3 ''")
			require.Equal(t, afterUndelete, s.must("list_histories"))

			second := s.must("engine/spans | grep -o '^2-[^ ]*'")
			require.Equal(t, "3", s.must("capture; replay_incoming "+second+"; read_incoming postgres"))
			require.Equal(t, "2", s.must("capture; replay_incoming; read_incoming postgres"))
		})
	}
}

func TestOnlyDataWithAllCommitsIsTakenForAnUndelete(t *testing.T) {
	const warned, accepted = "1:closed 2:closed,replaced 3:open", "1:closed 2:closed 3:open"
	for name, c := range map[string]struct{ beforeRestore, start, want string }{
		"a copy from an earlier segment": {"copy_server; archive_as 1 'fill_segments 2'", "start_server", warned},
		"a copy from the last segment, which has since passed it": {
			"archive_as 1 ''; copy_server; archive_as 1 ''", "start_server; fill_segments 1", warned,
		},
		"a standby that only lacks a checkpoint": {
			`archive_as 1 ''; copy_server; query CHECKPOINT
			segment=$(query 'SELECT pg_walfile_name(pg_current_wal_lsn())')
			cp $PGDATA/pg_wal/$segment volume/1/wal/$segment.partial`, "promote_server", accepted,
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newHistorySandbox(t)
			s.must("create_server;" + c.beforeRestore)
			s.must("stop_server; printf 7 >$PGDATA/orch_restore; start_server; archive_as 2 ''")
			s.must("revert_server;" + c.start + "; set +e;" + resume)
			require.Equal(t, c.want, s.must("list_histories"))
		})
	}
}

// The base backups of three instances have Patroni's settings, and their WAL changes its timeline at each failover.
func TestReplayAcrossAFailover(t *testing.T) {
	testneed.Programs(t, "python3")
	s := newHistorySandbox(t)
	s.installRelease("0ec9466c")
	s.must(`create_server "recovery_target = ''" "recovery_target_xid = ''" "synchronous_standby_names = 'member2'" \
			"synchronous_commit = local" "hba_file = '$PGDATA/pg_hba.conf'"
		archive_as 1 'query "CREATE TABLE t AS SELECT 1 n"; now >target'
		stop_server; promote_server
		archive_as 1 'query "UPDATE t SET n = 2"'`)
	require.Equal(t, "2", s.must("capture; replay_incoming; read_incoming postgres"))
	require.Equal(t, "1", s.must("capture; replay_incoming '' $(cat target); read_incoming postgres"))

	const startMember = `import generation, server, volume
print(generation.decide(1, volume.state(), {"id": "old", "origin": 2}, [], False)[0])
server.adopt()`
	require.Equal(t, "found", s.must(`export PGDATA=$top/incoming/pgdata ORCH_PG_SETTINGS={} PYTHONPATH=$scripts
		python3 -B -c `+shellwords.Quote(startMember)))
}

func TestReplayBringsADroppedDatabaseBack(t *testing.T) {
	require.Equal(t, "1", newHistorySandbox(t).must(`create_server; createdb shop
		archive_as 1 'PGDATABASE=shop query "CREATE TABLE t AS SELECT 1 n"; now >target; dropdb shop'
		capture; replay_incoming '' $(cat target); read_incoming shop`))
}

func TestReplayWithAnInvalidDatabase(t *testing.T) {
	s := newHistorySandbox(t)
	s.must(`create_server; createdb interrupted; createdb slow
		begin_drop() { query "UPDATE pg_database SET datconnlimit = -2 WHERE datname = '$1'"; }
		begin_drop interrupted
		archive_as 1 'query "CREATE TABLE t AS SELECT 1 n"; now >target; query "UPDATE t SET n = 2"
			begin_drop slow; now >during; query "UPDATE t SET n = 3"; dropdb slow'`)
	require.Equal(t, "1", s.must("capture; replay_incoming '' $(cat target); read_incoming postgres"))

	_, said, err := s.run("capture; replay_incoming '' $(cat during)")
	require.Error(t, err)
	require.Contains(t, said, "Database slow was already being dropped")
}

// The archive only notes a commit of its own every few seconds, so its WAL has commits from after the end of its span.
func TestReplayBeyondTheEndOfASpan(t *testing.T) {
	s := newHistorySandbox(t)
	s.must(`create_server
		archive_as 1 'query "CREATE TABLE t AS SELECT 1 n"; now >end; query "UPDATE t SET n = 2"
			now >target; query "UPDATE t SET n = 3"'
		cp end volume/1/last; now >later`)
	const reached = "cut -d ' ' -f 2 incoming/" + api.ReplayResultFile

	require.Equal(t, "2", s.must("capture; replay_incoming '' $(cat target); read_incoming postgres"))
	require.Equal(t, s.must("cat target"), s.must(reached))

	require.Equal(t, "3", s.must("capture; replay_incoming '' $(cat later); read_incoming postgres"))
	require.Greater(t, s.must(reached), s.must("cat target"))
	require.Less(t, s.must(reached), s.must("cat later"), "it only claims the time of its last commit")
}

func TestReplayOfUnusualArchives(t *testing.T) {
	s := newHistorySandbox(t)
	s.must(`create_server
		archive_as 1 'query "CREATE TABLE t AS SELECT 1 n"; fill_segments 2
			query "SELECT pg_walfile_name(pg_current_wal_lsn())" >middle; fill_segments 2
			now >target; query "UPDATE t SET n = 2"'
		capture; replay_incoming; cut -d ' ' -f 2 incoming/.orch-replayed >end`)
	const atTarget = "'' $(cat target)"
	const hole = "rm -f 1/*/$(cat ../middle)"
	for _, c := range []struct {
		name      string
		change    string // code that runs in the copy of the archive
		arguments string
		want      string // the value in the table
		refusal   string
	}{
		{name: "the end of the span", arguments: "'' $(cat volume/1/last)", want: "2"},
		{name: "the time that a replay has reached", arguments: "'' $(cat end)", want: "2"},
		{name: "WAL beyond last", change: "echo $(($(cat ../target) - 1)) >1/last", arguments: atTarget, want: "1"},
		{name: "a renamed segment", change: "rm 1/wal/*.partial", want: "2"},
		{name: "a short segment", change: "truncate -s 512K 1/wal/*.partial", want: "2"},
		{name: "an older, unreadable history", change: "mkdir 0; echo damaged >0/last", want: "2"},
		{name: "a gap at the end", change: "touch 1/closed; echo gap >1/notice", want: "2"},
		{name: "one damaged base", change: "cp -a 1/base-* b; rm b/data/global/1262; mv b 1/base-9", want: "2"},

		{name: "no intact base", change: "rm 1/base-*/data/global/1262", refusal: "no intact base backup"},
		{name: "a hole", change: hole, refusal: "Cannot replay history 1 beyond"},
		{name: "a hole before a time", change: hole, arguments: atTarget, refusal: "Cannot replay history 1 beyond"},
		{name: "a hole and a late time", change: hole, arguments: "'' $(now)", refusal: "Cannot replay history 1"},
		{name: "garbage", change: "yes | head -c 1M >1/wal/$(cat ../middle)", refusal: "Cannot replay history 1"},
		{name: "too early", arguments: "'' 1000000", refusal: "doesn't have 1970-01-01 00:00:01 UTC"},
		{name: "no time", arguments: "'' soon", refusal: "microseconds"},
		{name: "a span of another archive", arguments: "1-7-0", refusal: "doesn't have the required history"},
		{name: "another version", change: "sed -i s/.*/9/ 1/base-*/data/PG_VERSION", refusal: "has nothing that"},
		{name: "discarded data", change: "touch 1/closed; mkdir 2", refusal: "was given other data"},
		{name: "a newer, unreadable history", change: "mkdir 2; echo >2/last", refusal: "Cannot read history 2"},
		{name: "an empty archive", change: "rm -r 1", refusal: "has nothing that"},
	} {
		s.must("capture; cd incoming; " + c.change)
		got, said, err := s.run("replay_incoming " + c.arguments + " && read_incoming postgres")
		assert.Equal(t, c.want, got, "%s: %s", c.name, said)
		if c.refusal != "" {
			assert.Error(t, err, c.name)
			assert.Contains(t, said, c.refusal, c.name)
			assert.NoFileExists(t, s.dir+"/incoming/"+api.ReplayResultFile, c.name)
		}
	}

	const fastClock = "capture; mkdir incoming/2; echo '1 9000000000000000' >incoming/2/source"
	require.Equal(t, "9000000000000001", s.must(fastClock+"; replay_incoming; cat incoming/pgdata/orch_restore"))
}
