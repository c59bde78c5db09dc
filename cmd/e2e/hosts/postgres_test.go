package hosts

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
	"orch/internal/testneed"
)

//orch:covers agent/backup agent/volume engine/backup engine/volume internal/restic docs/point-in-time.md
//orch:covers docs/postgres.md playbooks/lib/postgres* cmd/e2e/hosts/testdata/postgres*.sh

// writerImage commits numbered rows through one connection without timeouts, and logs those that were acknowledged.
const writerImage = `FROM postgres:17
STOPSIGNAL SIGKILL
ENTRYPOINT while :; do \
  { echo 'CREATE TABLE IF NOT EXISTS written (id serial);'; \
    yes "INSERT INTO written DEFAULT VALUES RETURNING 'row ' || id; SELECT pg_sleep(0.3);"; } | \
  psql "$DATABASE_URL" -qAt -v ON_ERROR_STOP=1; sleep 0.3; done
`

// writer has the arguments of a service with that image. It covers the VOLUME, which doctor would report. Its
// loop never exits, so a rollout has no reason to monitor it.
const writer = `image = "shop:2", mounts = [tmpfs("/var/lib/postgresql/data")], update = rollout(monitor = "0s")`

// postgresHosts are three hosts with the playbook of docs/postgres.md. Commands run on the first of Hosts.
type postgresHosts struct{ recipes }

// newPostgresHosts starts the hosts. Their image postgres:17 also has the given packages of Debian.
func newPostgresHosts(t *testing.T, o testhosts.Options, packages ...string) postgresHosts {
	testneed.Programs(t, "restic", "apt-get", "dpkg-deb", "flock")
	w := newHosts(t, o)
	p := postgresHosts{recipes{preset{w, "shop", "shop/db", "shop/db-data-1"}, map[string]string{}}}
	p.docker(w.Hosts[0], `testdata/postgres-saved-images.sh "$0/images.tar" "$1" "$2"`,
		writerImage, strings.Join(packages, " "))
	p.loadImages(w.Hosts...)
	w.Form()
	disk := filepath.Join(w.Dir, "disk")
	e2e.Must(t, os.Mkdir(disk, 0o700))
	p.orch("backup", "target", "add", "offsite", disk, "--save-key", disk+".key")
	page := strings.ReplaceAll(e2e.Read(t, e2e.Root+"/docs/postgres.md"), `image = "shop:2"`, writer)
	for _, section := range regexp.MustCompile(`(?m)^#+ `).Split(page, -1)[1:] {
		heading, text, _ := strings.Cut(section, "\n")
		p.sections[heading] = text
	}
	t.Cleanup(func() {
		if t.Failed() {
			for _, args := range [][]string{{"ps", "-a"}, {"doctor"}, {"logs", "shop/db", "--tail", "60"}} {
				_ = p.CommandFor(context.Background(), p.Hosts[0], args...).Run() // for the log
			}
		}
	})
	return p
}

// docker runs a script with the Docker of a host. $0 is the folder that all hosts share.
func (p postgresHosts) docker(h *testhosts.Host, script string, args ...string) {
	cmd := e2e.Command(p.T, "sh", append([]string{"-ec", script, p.Dir}, args...)...)
	cmd.Env = append(os.Environ(), "DOCKER_HOST=unix://"+h.Docker)
	e2e.Must(p.T, cmd.Run())
}

// addImages runs a script on the first host that builds images and saves them in $0/more.tar, and loads them on the
// other hosts.
func (p postgresHosts) addImages(script string) {
	p.docker(p.Hosts[0], script)
	for _, h := range p.Hosts[1:] {
		p.docker(h, `docker load -i "$0/more.tar"`)
	}
}

// loadImages loads postgres:17 and shop:2.
func (p postgresHosts) loadImages(hosts ...*testhosts.Host) {
	for _, h := range hosts {
		p.docker(h, `docker load -i "$0/images.tar"`)
	}
}

// playbook saves the playbook shop.star with these arguments of postgres(), and returns its path.
func (p postgresHosts) playbook(arguments string) string {
	path := filepath.Join(p.Dir, "shop.star")
	e2e.Must(p.T, os.WriteFile(path, []byte(`load("@orch//postgres.star", "postgres")
db = postgres("db", version = 17, `+arguments+`)
web = service("web", `+writer+`, env = {"DATABASE_URL": db.url}, depends_on = [db.ready])
stack("shop", services = db.services + [web])
`), 0o600))
	return path
}

// answers waits until the application gets an answer to a query.
func (p postgresHosts) answers(want, sql string) {
	p.Helper()
	p.prints("^"+want+"\n$", "exec", "shop/web", "sh", "-c", `psql "$DATABASE_URL" -qAtc "$0"`, sql)
}

// acknowledged returns the ids that the application has logged.
func (p postgresHosts) acknowledged() (ids []string) {
	for _, m := range regexp.MustCompile(`\brow (\d+)`).FindAllStringSubmatch(p.orch("logs", "shop/web"), -1) {
		ids = append(ids, m[1])
	}
	return ids
}

func (p postgresHosts) awaitCommits() {
	p.Helper()
	before := len(p.acknowledged())
	p.Eventually("rows are committed", func() bool { return len(p.acknowledged()) > before+3 })
}

// primaryHost returns the slot of the primary and its host, which becomes the last of Hosts.
func (p *postgresHosts) primaryHost() (slot string, host *testhosts.Host) {
	p.Helper()
	slot = p.orch("exec", p.db, "--role", "primary", "printenv", "ORCH_PG_SLOT")
	for _, name := range p.Containers("shop-db."+slot, p.Hosts...) {
		host = p.Hosts[slices.IndexFunc(p.Hosts, func(h *testhosts.Host) bool { return h.Name == name })]
	}
	require.NotNil(p.T, host)
	p.Hosts = append(p.But(host), host)
	return slot, host
}

// bulkLoad never commits, and keeps the standbys 20 MB behind.
const bulkLoad = `DO $$ BEGIN LOOP
	PERFORM pg_logical_emit_message(true, 'bulk', repeat('x', 1000000))
		WHERE (SELECT min(pg_current_wal_insert_lsn() - flush_lsn) FROM pg_stat_replication) < 2e7;
	PERFORM pg_sleep(0.1), pg_stat_clear_snapshot();
END LOOP; END $$`

// outrunStandbys has the primary write faster than its host can send, and waits until Patroni knows that.
func (p postgresHosts) outrunStandbys(primary *testhosts.Host) {
	p.Helper()
	throttle := strings.Fields("qdisc add dev eth0 root tbf rate 20mbit burst 64k latency 20ms")
	e2e.Must(p.T, e2e.On(p.T, primary, "tc", throttle...).Run())
	load := p.CommandFor(p.Context(), p.Hosts[0], "exec", p.db, "--role", "primary", "psql", "-c", bulkLoad)
	e2e.Must(p.T, load.Start())
	p.Cleanup(func() { _ = load.Wait() }) // it fails with the primary
	p.prints(`(?s)"Lag in MB": \d\d.*"Lag in MB": \d\d`, "exec", p.db, "--role", "primary",
		"patronictl", "list", "--format", "json")
}

// The primary's host crashes during a bulk load, while a client without timeouts commits. Then the next primary's host
// crashes, and returns when the WAL that it needs is gone.
func TestPostgresFailover(t *testing.T) {
	t.Parallel()
	p := newPostgresHosts(t, testhosts.Options{Docker: true})
	path := filepath.Join(p.Dir, "shop.star")
	e2e.Must(t, os.WriteFile(path, []byte(`load("@orch//postgres.star", "postgres")
db = postgres("db", version = 17, instances = 3, user = "Shop owner", database = "shop/ü",
    settings = {"max_slot_wal_keep_size": "256MB"})
web = service("web", `+writer+`, mode = "global", env = {"DATABASE_URL": db.url}, depends_on = [db.ready])
stack("shop", services = db.services + [web])
`), 0o600))
	p.orch("deploy", path)
	p.awaitCommits()
	onPrimary := func(args ...string) []string { return append([]string{"exec", p.db, "--role", "primary"}, args...) }

	for _, isLate := range []bool{false, true} {
		id, lost := p.primaryHost()
		before := p.acknowledged()
		if !isLate {
			p.outrunStandbys(lost)
		}
		e2e.Must(t, lost.Crash())
		p.Doctor(p.Hosts[0]).Finds(lost.Name)
		p.prints("^[^"+id+"]\n", onPrimary("printenv", "ORCH_PG_SLOT")...)
		p.awaitCommits()
		if isLate {
			segment := []string{"-c", "INSERT INTO written DEFAULT VALUES", "-c", "SELECT pg_switch_wal()"}
			p.orch(onPrimary(slices.Concat([]string{"psql"}, slices.Repeat(segment, 20),
				[]string{"-c", "CHECKPOINT", "-c", "CHECKPOINT"})...)...)
		}

		e2e.Must(t, lost.Boot(t.Context()))
		p.Start(lost)
		p.Doctor(p.Hosts[0]).Healed()
		ids := append(before, p.acknowledged()...)
		require.Subset(t, strings.Fields(p.orch(onPrimary("psql", "-Atc", "SELECT id FROM written")...)), ids)
	}
	require.Contains(t, p.orch("logs", p.db), "so it is cloned again")
	p.prints("^reserved\nreserved\n$", onPrimary("psql", "-Atc", "SELECT wal_status FROM pg_replication_slots")...)
}

// TestPostgresRecipes does what docs/postgres.md says, and then restores the whole cluster.
func TestPostgresRecipes(t *testing.T) {
	t.Parallel()
	p := newPostgresHosts(t, testhosts.Options{Docker: true, SSH: true})
	sum := func(want int) { t.Helper(); p.answers(strconv.Itoa(want), "SELECT sum(id) FROM orders") }
	healed := func() { t.Helper(); p.Doctor(p.Hosts[0]).Healed() }
	p.follow("PostgreSQL")
	p.query("shop", "CREATE TABLE orders AS SELECT 1 AS id")

	p.follow("Go from one instance to three")
	sum(1)
	healed()
	p.follow("Change settings")
	p.answers(`50\|16MB`, "SELECT current_setting('max_connections'), current_setting('work_mem')")
	healed()

	p.answers("2", "INSERT INTO orders VALUES (2) RETURNING id")
	p.backUp()
	p.orch("backup", "verify", p.data)
	p.answers("4", "INSERT INTO orders VALUES (4) RETURNING id")
	p.follow("Backups")
	sum(3)
	healed()
	p.follow("Reverse a restore")
	sum(7)
	healed()

	p.refuses("is the primary", "exec", "shop/db.2", "sh", "/opt/orch/choose.sh")
	p.refuses("without the commits since then", "exec", "shop/db.2", "sh", "/opt/orch/choose.sh", "previous")
	for _, want := range []int{3, 7} { // the restored data, and back
		p.orch("exec", "shop/db.2", "sh", "/opt/orch/choose.sh", "previous", "--yes")
		sum(want)
		healed()
	}

	old := p.databaseURL("shop")
	p.follow("Passwords")
	sum(7)
	p.expectLockedOut("shop", old)
	p.refuses("replication_secret", "secret", "rotate", "shop/db-replication")
	p.follow("Replace the internal password")
	sum(7)

	p.backUp()
	p.restoreCluster()
	sum(7)
	p.awaitCommits()
	healed()

	p.follow("Change the major version, or go back to one instance")
	sum(7)
}

// restoreCluster replaces all hosts with empty ones, and restores the cluster on them.
func (p postgresHosts) restoreCluster() {
	destroy(p.T, p.Hosts...)
	p.loadImages(p.Hosts...)
	config, inventory := filepath.Join(p.Dir, "ssh_config"), filepath.Join(p.Dir, "hosts.txt")
	e2e.Must(p.T, os.WriteFile(config, fmt.Appendf(nil, "User root\nIdentityFile %s\nUserKnownHostsFile %s\n",
		p.KeyFile(), p.KnownHosts()), 0o600))
	e2e.Must(p.T, os.WriteFile(inventory, fmt.Appendf(nil, "%s\n%s\n%s\n",
		p.Hosts[0].Addr, p.Hosts[1].Addr, p.Hosts[2].Addr), 0o600))
	p.orch("bootstrap", "-F", config, inventory, "--restore", "offsite", "--key", filepath.Join(p.Dir, "disk.key"))
}
