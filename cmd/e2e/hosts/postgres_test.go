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
)

// writerImage commits numbered rows through one connection without timeouts, and logs those that were acknowledged.
const writerImage = `FROM postgres:17
STOPSIGNAL SIGKILL
ENTRYPOINT while :; do \
  { echo 'CREATE TABLE IF NOT EXISTS written (id serial);'; \
    yes "INSERT INTO written DEFAULT VALUES RETURNING 'row ' || id; SELECT pg_sleep(0.3);"; } | \
  psql "$DATABASE_URL" -qAt -v ON_ERROR_STOP=1; sleep 0.3; done
`

// writer has the arguments of a service with that image. It covers the VOLUME, which doctor would report.
const writer = `image = "shop:2", mounts = [tmpfs("/var/lib/postgresql/data")]`

// postgresHosts are three hosts with the playbook of docs/postgres.md. Commands run on the first of Hosts.
type postgresHosts struct{ recipes }

func newPostgresHosts(t *testing.T, o testhosts.Options) postgresHosts {
	e2e.Requires(t, "restic", "apt-get", "dpkg-deb")
	w := newHosts(t, o)
	p := postgresHosts{recipes{preset{w, "shop", "shop/db", "shop/db-data-1"}, map[string]string{}}}
	p.docker(w.Hosts[0], `testdata/postgres-patroni-image.sh postgres:17
		echo "$1" | docker build -t shop:2 -
		docker save -o "$0/images.tar" postgres:17 shop:2`, writerImage)
	p.loadImages(w.Hosts[1:]...)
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

func (p postgresHosts) loadImages(hosts ...*testhosts.Host) {
	for _, h := range hosts {
		p.docker(h, `docker load -i "$0/images.tar"`)
	}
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

// The primary's host crashes while a client without timeouts commits.
func TestPostgresFailover(t *testing.T) {
	p := newPostgresHosts(t, testhosts.Options{Docker: true})
	path := filepath.Join(p.Dir, "shop.star")
	e2e.Must(t, os.WriteFile(path, []byte(`load("@orch//postgres.star", "postgres")
db = postgres("db", version = 17, instances = 3, user = "Shop owner", database = "shop/ü")
web = service("web", `+writer+`, mode = "global", env = {"DATABASE_URL": db.url}, depends_on = [db.ready])
stack("shop", services = db.services + [web])
`), 0o600))
	p.orch("deploy", path)
	p.awaitCommits()

	id := p.orch("exec", p.db, "--role", "primary", "printenv", "ORCH_PG_SLOT")
	var lost *testhosts.Host
	for _, name := range p.Containers("shop-db."+id, p.Hosts...) {
		lost = p.Hosts[slices.IndexFunc(p.Hosts, func(h *testhosts.Host) bool { return h.Name == name })]
	}
	require.NotNil(t, lost)
	p.Hosts = append(p.But(lost), lost)
	before := p.acknowledged()
	e2e.Must(t, lost.Crash())
	p.Doctor(p.Hosts[0]).Finds(lost.Name)
	p.prints("^[^"+id+"]\n", "exec", p.db, "--role", "primary", "printenv", "ORCH_PG_SLOT")
	p.awaitCommits()

	e2e.Must(t, lost.Boot(t.Context()))
	p.Start(lost)
	p.Doctor(p.Hosts[0]).Healed()
	ids := append(before, p.acknowledged()...)
	rows := p.orch("exec", p.db, "--role", "primary", "psql", "-Atc", "SELECT id FROM written")
	require.Subset(t, strings.Fields(rows), ids)
}

// TestPostgresRecipes does what docs/postgres.md says, and then restores the whole cluster.
func TestPostgresRecipes(t *testing.T) {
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
	for _, want := range []int{3, 7} { // the restored data, and back
		p.orch("exec", "shop/db.2", "sh", "/opt/orch/choose.sh", "previous")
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
