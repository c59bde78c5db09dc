package hosts

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
)

//orch:covers agent/backup/replay.go engine/backup/capture.go engine/backup/history* engine/backup/match*
//orch:covers engine/dispatch/postgres engine/volume/operation playbooks/lib/postgres/scripts/archive
//orch:covers cmd/e2e/hosts/postgres_recovery_client_test.go cmd/e2e/hosts/testdata/postgres-uploads.py

const uploadsPlaybook = `load("@orch//postgres.star", "postgres")
hourly = backup("offsite", every = "1h")
db = postgres("db", version = 17, instances = %d, backup = hourly, archive = True)
web = service("web", image = "shop:2", entrypoint = ["python3", "-c", %q], env = {"DATABASE_URL": db.url},
    mounts = [mount(volume("files", backup = hourly), "/files"), tmpfs("/var/lib/postgresql/data")],
    ports = [port(8080, publish = ` + storePort + `, protocol = "tcp")], health = health.tcp(8080, interval = "1s"),
    depends_on = [db.ready], drain = "0s", update = rollout(monitor = "0s"))
stack("shop", services = db.services + [web])
`

const (
	uploadedFiles = "shop/files"
	// maxArchiveLag is how long a commit may take to reach the archive.
	maxArchiveLag = 2 * time.Second
)

var (
	promisedCommit = regexp.MustCompile(`its last commit, at (.*) or later`)
	missingFiles   = regexp.MustCompile(`files that are missing: any that were written .*?from (\S+Z) to (\S+Z)`)
)

// uploadSite is an application with a database, its archive and a volume of files, and a client that keeps writing.
type uploadSite struct {
	*archiveHosts
	instances int
	client    *poster
	round     string
	// These have the names of the rows and files whose loss an earlier check has accepted.
	lostRows, lostFiles map[string]bool
}

// A dead server or a wrong DELETE takes one command, which loses no more than it says. docs/performance.md has the
// times that this test logs.
func TestPostgresRecoveryTakesOneCommand(t *testing.T) {
	t.Parallel()
	for _, instances := range []int{1, 3} {
		t.Run(fmt.Sprint(instances), func(t *testing.T) {
			t.Parallel()
			s := newUploadSite(t, instances)
			loseDatabase := func() { s.lose(s.databaseHost()) }
			loseFiles := func() { s.lose(s.holderOf(uploadedFiles)) }
			loseArchive := func() { s.lose(s.holderOf(archive)) }
			loseLeader := func() {
				leader, _ := s.Leader()
				s.lose(leader)
			}
			for i, round := range []struct {
				name           string
				besideDatabase string // a volume; the others have a node to themselves
				play           func()
			}{
				{"deleted rows, with an undelete", "", s.restoreAndUndelete},
				{"the database's node", "", loseDatabase},
				{"the files' node", "", loseFiles},
				{"the archive's node", "", loseArchive},
				{"the leader", "", loseLeader},
				{"deleted rows", "", func() { s.restoreTo(s.deleteRows()) }},
				{"the node of the database and the files", uploadedFiles, loseFiles},
				{"the node of the database and the archive", archive, loseArchive},
				{"the database's node", "", loseDatabase},
				{"the leader", "", loseLeader},
			} {
				s.round = fmt.Sprintf("%d instances, round %d (%s)", instances, i+1, round.name)
				s.arrange(round.besideDatabase)
				s.awaitHistory()
				s.orch("backup", "run", "shop")
				s.awaitServed() // these rows and files are in no backup
				round.play()
				s.Doctor(s.Hosts[0]).Healed()
			}
			s.check("", func(post) bool { return false })
		})
	}
}

func newUploadSite(t *testing.T, instances int) *uploadSite {
	s := &uploadSite{archiveHosts: newArchiveHosts(t, testhosts.Options{Docker: true}), instances: instances,
		lostRows: map[string]bool{}, lostFiles: map[string]bool{}}
	path := filepath.Join(s.Dir, "shop.star")
	playbook := fmt.Appendf(nil, uploadsPlaybook, instances, e2e.Read(t, "testdata/postgres-uploads.py"))
	e2e.Must(t, os.WriteFile(path, playbook, 0o600))
	s.orch("deploy", path, "--yes")
	s.ask("CREATE TABLE uploads (name text PRIMARY KEY)")
	s.client = startPoster(t, s.Hosts[0])
	return s
}

func (s *uploadSite) holderOf(volume string) *testhosts.Host {
	s.Helper()
	var volumes []struct{ ID, Node string }
	require.True(s, s.Ask(s.Hosts[0], &volumes, "volume", "ls", "shop"))
	for _, v := range volumes {
		for _, h := range s.Hosts {
			if v.ID == volume && v.Node == h.Name {
				return h
			}
		}
	}
	s.Fatalf("no host has %s", volume)
	return nil
}

func (s *uploadSite) databaseHost() *testhosts.Host {
	if s.instances == 1 {
		return s.holderOf(s.data)
	}
	_, host := s.primaryHost()
	return host
}

// arrange spreads the database, the archive and the files over the hosts, except for a volume that joins the database.
func (s *uploadSite) arrange(besideDatabase string) {
	database := s.databaseHost()
	others := s.But(database)
	if s.holderOf(archive) == others[1] || s.holderOf(uploadedFiles) == others[0] {
		slices.Reverse(others) // this saves a move
	}
	for i, volume := range []string{archive, uploadedFiles} {
		target := others[i]
		if volume == besideDatabase {
			target = database
		}
		if s.holderOf(volume) != target {
			s.orch("volume", "move", volume, target.Name)
		}
	}
}

// awaitServed waits until some further requests were served, and returns the last one.
func (s *uploadSite) awaitServed() post {
	s.Helper()
	since := time.Now()
	var served []post
	s.Eventually("requests are served", func() bool {
		served = s.client.servedSince(since)
		return len(served) >= 10
	})
	return served[len(served)-1]
}

// repair runs a command, logs how soon requests were served again, and returns the command's output.
func (s *uploadSite) repair(args ...string) string {
	s.Helper()
	began := time.Now()
	out, err := s.Command(s.Hosts[0], append(args, "--yes")...).CombinedOutput()
	require.NoError(s, err, s.round)
	took := time.Since(began)

	// The application's previous process serves the old data while a restore is prepared, which doesn't count.
	process := s.awaitServed().process
	served := s.client.servedSince(time.Time{})
	first := slices.IndexFunc(served, func(p post) bool { return p.process == process && p.ended.After(began) })
	s.Logf("%s: %s took %.1f s; first served request after %.1f s, %.1f s after the one before", s.round, args[1],
		took.Seconds(), served[first].ended.Sub(began).Seconds(),
		served[first].ended.Sub(served[first-1].ended).Seconds())
	return string(out)
}

// lose destroys a host, recovers its volumes, and then replaces the host with an empty one.
func (s *uploadSite) lose(lost *testhosts.Host) {
	losesOnlyCopy := s.instances == 1 && lost == s.databaseHost()
	losesArchive := lost == s.holderOf(archive)
	if losesOnlyCopy && losesArchive {
		s.outdateDump()
	}
	s.Hosts = append(s.But(lost), lost)
	s.client.use(s.Hosts[0])
	crashed := time.Now()
	destroy(s.T, lost)

	s.Doctor(s.Hosts[0]).Finds("node " + lost.Name + ": it has been down")
	began := time.Now()
	plan := s.repair("volume", "recover", "--from", lost.Name)

	safeUntil := began
	if losesOnlyCopy {
		promise := promisedCommit.FindStringSubmatch(plan)
		require.NotNil(s, promise, "%s: the database wasn't replayed", s.round)
		safeUntil = s.parseTime(time.DateTime+" MST", promise[1])
		if archived := crashed.Add(-maxArchiveLag); !losesArchive && archived.After(safeUntil) {
			safeUntil = archived
		}
	}
	s.check(plan, func(p post) bool { return p.ended.After(safeUntil) && p.ended.Before(began) })

	s.orch("node", "rm", lost.Name)
	s.loadImages(lost)
	token := s.orch("cluster", "token", "-q", "engine")
	s.Orch(lost, "join", "--token", token, "--advertise", lost.Addr, s.Hosts[0].Addr)
	s.Whole()
}

// outdateDump makes the archive's backup clearly newer than the database's, as it is for most of each hour. Otherwise
// a recovery of both may load the dump.
func (s *uploadSite) outdateDump() {
	clearlyNewer := time.Now().Add(15 * time.Second)
	s.Eventually("the archive has a newer backup", func() bool {
		s.orch("backup", "run", archive)
		return s.lastBackup().After(clearlyNewer)
	})
}

// deleteRows deletes some rows, and returns a time just before that.
func (s *uploadSite) deleteRows() time.Time {
	before := time.Now()
	require.NotEmpty(s, s.ask("DELETE FROM uploads WHERE name LIKE '%7' RETURNING name"))
	return before
}

// restoreTo takes the stack back to a time.
func (s *uploadSite) restoreTo(at time.Time) {
	last := s.awaitServed()
	plan := s.repair("volume", "restore", "shop", "--at", at.Format(time.RFC3339Nano))
	e2e.Says(s.T, plan, "`orch volume undelete shop`")
	s.check(plan, func(p post) bool { return p.process == last.process && p.ended.After(at) })
	for _, p := range s.client.servedSince(at) {
		require.Equal(s, p.process == last.process, s.lostRows[p.name], "%s: is row %s dropped?", s.round, p.name)
	}
}

// restoreAndUndelete reverses a restore that has replaced both the database and the files. It must be the first round.
func (s *uploadSite) restoreAndUndelete() {
	at := s.deleteRows()
	deleted := time.Now()
	s.orch("backup", "run", "shop")
	s.restoreTo(at)

	restored := s.awaitServed().process
	plan := s.repair("volume", "undelete", "shop")
	clear(s.lostRows) // all that the restore has dropped must be back
	s.check(plan, func(p post) bool {
		wasDeleted := strings.HasSuffix(p.name, "7") && p.sent.Before(deleted)
		return wasDeleted || p.process == restored
	})
}

// check fails the test if an acknowledged row is lost that mustn't be, or if a row lacks a file that was written
// outside of the period about which a plan warns.
func (s *uploadSite) check(plan string, mayBeLost func(post) bool) {
	s.Helper()
	var warnedFrom, warnedTo time.Time
	if period := missingFiles.FindStringSubmatch(strings.Join(strings.Fields(plan), " ")); period != nil {
		warnedFrom = s.parseTime(time.RFC3339, period[1])
		warnedTo = s.parseTime(time.RFC3339, period[2]).Add(time.Second) // it is rounded down
	}
	// The client keeps writing, so these are read in the opposite order.
	posts := s.client.all()
	rows := strings.Fields(s.ask("SELECT string_agg(name, ' ') FROM uploads"))
	files := strings.Fields(s.orch("exec", "shop/web", "sh", "-c", "cat /files/* | tr '\\n' ' '"))

	var lostRows, lostFiles int
	for _, p := range posts {
		hasRow := slices.Contains(rows, p.name)
		if p.isAcknowledged() && !hasRow && !s.lostRows[p.name] {
			require.True(s, mayBeLost(p), "%s: row %s from %v is lost", s.round, p.name, p.ended)
			s.lostRows[p.name] = true
			lostRows++
		}
		if hasRow && !slices.Contains(files, p.name) && !s.lostFiles[p.name] {
			isWarned := p.ended.After(warnedFrom) && p.sent.Before(warnedTo)
			require.True(s, isWarned, "%s: row %s from %v lacks its file", s.round, p.name, p.ended)
			s.lostFiles[p.name] = true
			lostFiles++
		}
	}
	s.Logf("%s: %d rows; %d rows and %d files are lost, as announced", s.round, len(rows), lostRows, lostFiles)
}

func (s *uploadSite) parseTime(layout, text string) time.Time {
	s.Helper()
	parsed, err := time.ParseInLocation(layout, text, time.Local)
	require.NoError(s, err)
	return parsed
}
