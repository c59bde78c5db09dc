package hosts

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
	"orch/internal/testneed"
)

//orch:covers agent/backup agent/volume engine/backup engine/volume internal/restic docs/point-in-time.md
//orch:covers docs/postgres.md playbooks/lib/postgres* cmd/e2e/hosts/testdata/postgres*.sh

const (
	archive = "shop/db-archive"
	// pageTime is the time in the commands of docs/point-in-time.md.
	pageTime = "2026-03-02 14:02:59"
)

// archiveHosts are hosts with the sections of docs/point-in-time.md.
type archiveHosts struct{ postgresHosts }

func newArchiveHosts(t *testing.T, o testhosts.Options) *archiveHosts {
	a := &archiveHosts{newPostgresHosts(t, o)}
	clear(a.sections)
	page := strings.ReplaceAll(e2e.Read(t, e2e.Root+"/docs/point-in-time.md"), `image = "shop:2"`, writer)
	for _, section := range regexp.MustCompile(`(?m)^#+ `).Split(page, -1)[1:] {
		heading, text, _ := strings.Cut(section, "\n")
		a.sections[heading] = text
	}
	t.Cleanup(func() {
		if t.Failed() {
			_ = a.CommandFor(context.Background(), a.Hosts[0], "logs", archive, "--tail", "60").Run() // for the log
		}
	})
	return a
}

func pitr(args ...string) []string { return append([]string{"exec", archive, "pitr"}, args...) }

// deployWith deploys a database with more arguments, and the writer.
func (a *archiveHosts) deployWith(arguments string) {
	a.Helper()
	a.orch("deploy", a.playbook(`backup = backup("offsite", every = "1h"), `+arguments), "--yes")
}

// ask returns the answer to a query of the application, as soon as there is one.
func (a *archiveHosts) ask(sql string) string {
	a.Helper()
	args := []string{"exec", "shop/web", "sh", "-c", `psql "$DATABASE_URL" -qAtc "$0"`, sql}
	var out []byte
	a.Eventually(sql, func() bool {
		var err error
		out, err = a.Command(a.Hosts[0], args...).Output()
		return err == nil
	})
	return strings.TrimSpace(string(out))
}

// awaitHistory waits until the archive can restore the database's current data, and returns such a time.
func (a *archiveHosts) awaitHistory() string {
	a.Helper()
	const now = "SELECT to_char(clock_timestamp() AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS.US')"
	since := a.ask(now)
	a.Eventually("the archive has the current data", func() bool {
		out, _ := a.Command(a.Hosts[0], pitr("ls")...).Output()
		end := regexp.MustCompile(`to (.{19}) UTC\n$`).FindSubmatch(out)
		return end != nil && string(end[1]) > since
	})
	return a.ask(now)
}

// restoreAsAdvised runs the `pitr restore` that doctor offers for a problem.
func (a *archiveHosts) restoreAsAdvised(problem string) {
	a.Helper()
	a.Doctor(a.Hosts[0]).Finds(problem)
	out, _ := a.Command(a.Hosts[0], "doctor").CombinedOutput()
	advice := regexp.MustCompile("`orch\\s(exec\\s[^`]*\\spitr\\srestore\\s[^`]*)`").FindSubmatch(out)
	require.NotNil(a, advice)
	a.orch(strings.Fields(string(advice[1]))...)
}

// TestPostgresArchiveRecipes does what docs/point-in-time.md says, with one instance, and breaks the archive.
func TestPostgresArchiveRecipes(t *testing.T) {
	t.Parallel()
	a := newArchiveHosts(t, testhosts.Options{Docker: true})
	doctor := a.Doctor(a.Hosts[0])
	sum := func(want string) { t.Helper(); require.Equal(t, want, a.ask("SELECT sum(id) FROM orders")) }
	a.deployWith("")
	a.ask("CREATE TABLE orders AS SELECT 1 AS id")
	dump := a.backUp()
	a.follow("Point-in-time recovery")
	before := a.awaitHistory()
	a.ask("UPDATE orders SET id = 2")
	for heading, text := range a.sections {
		a.sections[heading] = strings.ReplaceAll(text, pageTime, before)
	}

	a.refuses("Cannot understand", pitr("restore", "02/03/2026 14:02", "--yes")...)
	a.refuses("is in the future", pitr("restore", "2999-01-01 00:00", "--yes")...)
	a.refuses("The archive begins after 2000-01-01 13:00:00 UTC", pitr("restore", "2000-01-01T14:00+01", "--yes")...)
	a.refuses("add --yes", pitr("restore", before)...)
	a.follow("Look at the past")
	a.orch("secret", "rotate", "shop/db-password", "--accept", "lockout")
	a.orch(pitr("copy", before)...)
	onCopy := []string{"exec", "shop/web", "sh", "-c", `psql "${DATABASE_URL%@*}@db-archive/postgres" -Atc "$0"`}
	require.Equal(t, "1", a.orch(append(onCopy, "SELECT sum(id) FROM orders")...))
	a.refuses("read-only", append(onCopy, "DELETE FROM orders")...)
	sum("2")
	a.ask("ALTER TABLE orders ADD PRIMARY KEY (id)")
	a.follow("Copy deleted rows back")
	sum("3")
	a.ask("DELETE FROM orders WHERE id = 1; ALTER TABLE orders DROP CONSTRAINT orders_pkey")
	a.follow("Restore")
	sum("1")
	a.follow("Reverse a restore")
	sum("2")
	a.awaitHistory()
	doctor.Healed()

	// The dump is older than the archive.
	a.orch("volume", "restore", a.data, "--backup", dump, "--yes")
	sum("1")
	a.restoreAsAdvised("may lack commits")
	sum("2")
	a.awaitHistory()
	doctor.Healed()

	a.orch("service", "scale", archive+"=0")
	doctor.Finds("the database isn't being archived")
	a.orch("service", "scale", archive+"=1")
	doctor.Healed()

	// The archive can't write, until the database no longer has the WAL that it needs.
	inArchive := func(script string) { a.orch("exec", archive, "sh", "-ec", `cd "$ORCH_PG_ARCHIVE"; `+script) }
	segment := []string{"-c", "INSERT INTO orders VALUES (0)", "-c", "SELECT pg_switch_wal()"}
	inArchive("chmod 500 */wal")
	a.orch(slices.Concat([]string{"exec", a.db, "psql"}, segment)...)
	doctor.Finds("the archive cannot stream")
	inGap := a.ask("SELECT clock_timestamp()")
	a.orch(slices.Concat([]string{"exec", a.db, "psql"}, slices.Repeat(segment, 70), []string{"-c", "CHECKPOINT"})...)
	doctor.Finds("the archive has a gap")
	inArchive("chmod 700 */wal")
	a.refuses("in place of the time", pitr("copy", inGap)...)
	a.orch(pitr("dismiss")...)
	a.awaitHistory()
	doctor.Healed()

	intact := preset{a.world, a.stack, archive, archive}.backUp()
	a.orch("backup", "verify", archive)
	inArchive(`set -- 1/wal/*.partial; head -c 8192 /dev/urandom | dd of="$1" conv=notrunc`)
	a.orch("backup", "run", archive)
	a.refuses("Cannot replay history 1", "backup", "verify", archive)
	a.orch(pitr("reset", "--yes")...)
	a.awaitHistory()
	a.orch(pitr("verify")...)

	// The steps for older times in docs/reference/postgres.md.
	a.refuses("Its backups may have older times", pitr("copy", before)...)
	a.orch("volume", "restore", archive, "--backup", intact, "--yes")
	a.prints("copy is running", pitr("copy", before)...)
	require.Equal(t, "1", a.orch("exec", archive, "psql", "-Atc", "SELECT sum(id) FROM orders"))
	a.orch("volume", "undelete", archive, "--yes")
	a.awaitHistory()

	a.deployWith("")
	sum("2")
	a.orch("volume", "rm", archive, "--yes")
}

// moment is a time, and the rows that were committed up to it.
type moment struct{ time, rows string }

// rowsUntil lists the rows by PostgreSQL's own record of their commits.
const rowsUntil = "SELECT string_agg(id::text, ',' ORDER BY id) FROM written WHERE pg_xact_commit_timestamp(xmin) <= %s"

// trials returns 20 moments after a given time. Each is the time of a commit, or a microsecond before it.
func (a *archiveHosts) trials(since string) (all []moment) {
	for line := range strings.Lines(a.ask(fmt.Sprintf(`SELECT at, (`+rowsUntil+`) FROM (
		SELECT min(at) - part %% 2 * interval '1 microsecond' AS at FROM (
			SELECT at, ntile(20) OVER (ORDER BY at) AS part FROM written, pg_xact_commit_timestamp(xmin) at
			WHERE at > '%s+00'::timestamptz + '1ms') parts GROUP BY part) times ORDER BY at`, "at", since))) {
		at, rows, _ := strings.Cut(strings.TrimSpace(line), "|")
		all = append(all, moment{at, rows})
	}
	require.Len(a, all, 20)
	return all
}

// lastBackup returns the time of the archive's newest backup.
func (a *archiveHosts) lastBackup() time.Time {
	text := regexp.MustCompile(`\d{4}-\d\d-\d\d \d\d:\d\d:\d\d`).FindString(a.orch("backup", "ls", archive))
	taken, err := time.ParseInLocation(time.DateTime, text, time.Local)
	require.NoError(a, err)
	return taken
}

// The primary's host crashes twice while a client commits. Exactly the rows up to each of 20 times come back: 16 times
// in a copy, and 4 times in the database itself, after all servers have burnt.
func TestPostgresArchiveTrials(t *testing.T) {
	t.Parallel()
	for _, instances := range []int{1, 3} {
		t.Run(fmt.Sprint(instances), func(t *testing.T) {
			t.Parallel()
			a := newArchiveHosts(t, testhosts.Options{Docker: true, SSH: true})
			a.deployWith(fmt.Sprintf(`instances = %d, archive = True, user = "Shop owner", database = "shop/ü",
				settings = {"track_commit_timestamp": True, "max_connections": 200,
				"shared_preload_libraries": "pg_stat_statements"}`, instances))
			a.awaitCommits()
			since := a.awaitHistory()
			for range 2 {
				a.crashPrimary(instances)
			}
			trials := a.trials(since)
			a.awaitHistory()
			a.orch("backup", "run", archive)
			for i, trial := range trials {
				if i%5 != 0 {
					a.orch(pitr("copy", trial.time)...)
					rows := a.orch("exec", archive, "psql", "-Atc", fmt.Sprintf(rowsUntil, "now()"))
					require.Equal(t, trial.rows, rows)
				}
			}
			require.NotContains(t, a.orch(pitr("ls")...), "History 2", "a failover has left a gap")

			a.burn()
			last := trials[len(trials)-1]
			require.Equal(t, last.rows, a.ask(fmt.Sprintf(rowsUntil, "'"+last.time+"'")))
			for i := 0; i < len(trials); i += 5 {
				untilNow := fmt.Sprintf(rowsUntil, "'"+a.ask("SELECT clock_timestamp()")+"'")
				a.awaitCommits() // a commit has its time before a standby confirms it, and is only visible afterward
				current := a.ask(untilNow)
				a.orch(pitr("restore", trials[i].time, "--yes")...)
				require.Equal(t, trials[i].rows, a.ask(untilNow))
				if i%2 == 0 {
					a.orch(pitr("undo", "--yes")...)
					require.Equal(t, current, a.ask(untilNow))
				}
			}
			a.awaitCommits()
			a.awaitHistory()
			a.orch(pitr("verify")...)
			a.Doctor(a.Hosts[0]).Healed()
		})
	}
}

// crashPrimary crashes the primary's host, and brings it back.
func (a *archiveHosts) crashPrimary(instances int) {
	a.Helper()
	a.awaitCommits()
	var lost *testhosts.Host
	if instances == 3 {
		_, lost = a.primaryHost()
	} else {
		lost = a.Hosts[slices.IndexFunc(a.Hosts, func(h *testhosts.Host) bool {
			return len(a.Containers("shop-db.1", h)) > 0
		})]
		a.Hosts = append(a.But(lost), lost)
	}
	started := a.ask("SELECT pg_postmaster_start_time()")
	isReplaced := func() bool { return a.ask("SELECT pg_postmaster_start_time()") != started }
	e2e.Must(a.T, lost.Crash())
	a.Doctor(a.Hosts[0]).Finds(lost.Name)
	if instances == 3 {
		a.Eventually("another server is the primary", isReplaced)
	}
	e2e.Must(a.T, lost.Boot(a.Context()))
	a.Start(lost)
	a.Eventually("the database is back", isReplaced)
	a.Doctor(a.Hosts[0]).Healed()
	a.awaitCommits()
}

// burn loses all servers after the next scheduled backup of the archive, and restores the cluster, which replays it.
func (a *archiveHosts) burn() {
	a.Helper()
	previous := a.lastBackup()
	a.Eventually("the archive is backed up", func() bool { return a.lastBackup().After(previous) })
	a.Logf("at risk just before that backup has ended: %s", time.Since(previous))
	burnt := a.ask("SELECT clock_timestamp()")
	a.restoreCluster()
	a.Logf("lost with all servers: %s", a.ask(fmt.Sprintf(`SELECT '%s' - max(at)
		FROM written, pg_xact_commit_timestamp(xmin) at WHERE at <= '%[1]s'`, burnt)))
}

func TestPostgresArchiveScripts(t *testing.T) {
	t.Parallel()
	testneed.Root(t)
	testneed.Programs(t, "setpriv", "flock")
	postgres := installedPostgres(t)
	dir, err := os.MkdirTemp("", "archive") // others can't enter t.TempDir, and its path is too long for a socket
	e2e.Must(t, err)
	t.Cleanup(func() { e2e.Must(t, os.RemoveAll(dir)) })
	e2e.Must(t, e2e.Command(t, "sh", "-ec", `cp testdata/postgres-archive.sh "$1"/* "$0"; chown nobody "$0"; cd "$0"
		PATH=$2/bin:$PATH exec setpriv --reuid nobody sh ./postgres-archive.sh`,
		dir, e2e.Root+"/playbooks/lib/postgres/scripts/archive", postgres).Run())
}
