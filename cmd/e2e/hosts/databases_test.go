package hosts

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
	"orch/internal/testneed"
)

//orch:covers agent/backup agent/volume engine/backup engine/volume internal/restic playbooks/lib/database.star
//orch:covers playbooks/lib/presets.star

// shopImage is the application of the recipes. Like a real one, it creates its schema in a database that has none, and
// it logs that.
const shopImage = `FROM postgres:17
STOPSIGNAL SIGKILL
ENTRYPOINT psql "$DATABASE_URL" -c 'CREATE TABLE orders(id int)'; exec sleep 9999
`

// TestDatabaseRecipes does what docs/databases.md says. Both of its images have this machine's PostgreSQL, in the
// folders of versions 17 and 18. For a real change of version, ORCH_TEST_NEW_POSTGRES names an archive of `docker save`
// with a newer one as postgres:18.
func TestDatabaseRecipes(t *testing.T) {
	t.Parallel()
	testneed.Programs(t, "restic", "busybox", "setpriv", "openssl", "pg_ctlcluster")
	r := newRecipes(t)
	r.follow("Database recipes")
	r.prints("CREATE TABLE", "logs", "shop/web")
	r.query("shop", "INSERT INTO orders VALUES (1)")
	original := e2e.Read(t, filepath.Join(r.Dir, "shop.star"))

	r.follow("Upgrade to a new major version")
	r.expectOrders("shop", "1")
	require.Contains(t, r.query("shop", "SELECT version(), current_setting('data_directory')"), "/docker")
	r.query("shop", "INSERT INTO orders VALUES (10)")
	r.follow("Go back to the old version")
	r.expectOrders("shop", "1")
	require.Equal(t, 1, strings.Count(r.orch("logs", "shop/web"), "CREATE TABLE"), "an empty database was live")
	e2e.Must(t, os.WriteFile(filepath.Join(r.Dir, "shop.star"), []byte(original), 0o600))

	old, before := r.databaseURL("shop"), r.backUp()
	r.follow("Change the password")
	r.expectOrders("shop", "1")
	r.expectLockedOut("shop", old)
	r.orch("volume", "restore", "shop/data", "--backup", before, "--yes")
	r.expectLockedOut("shop", r.databaseURL("shop"))
	r.follow("If the secret and the database disagree")
	r.expectOrders("shop", "1")

	r.follow("Copy production's data to staging")
	r.expectOrders("shop-staging", "1")
	r.query("shop", "INSERT INTO orders VALUES (2)")
	r.follow("Refresh the copy")
	r.expectOrders("shop-staging", "3")
	r.expectLockedOut("shop-staging", r.databaseURL("shop"))
	require.NotContains(t, r.orch("logs", "shop-staging/web"), "CREATE TABLE", "an empty database was live")
	require.Empty(t, r.sections, "the test doesn't follow these")

	// This row only passes its check in the session that inserts it, so no dump with it can be loaded.
	r.query("shop", "SET my.flag = 1; CREATE TABLE bad(id int CHECK (current_setting('my.flag') = '1')); "+
		"INSERT INTO bad VALUES (1); DELETE FROM orders")
	r.refuses("my.flag", "volume", "restore", "shop/data", "--backup", r.backUp(), "--as", "shop-staging/data", "--yes")
	r.expectOrders("shop-staging", "3")
}

// recipes is a cluster of one host, and the sections of the page that haven't been followed, by their headings.
type recipes struct {
	preset
	sections map[string]string
}

func newRecipes(t *testing.T) recipes {
	w := newDockerHosts(t, 1)
	h, postgres := w.Hosts[0], installedPostgres(t)
	newer := []string{"sh", "-e", "testdata/postgres-image.sh", "postgres:18", postgres, "18"}
	if archive := os.Getenv("ORCH_TEST_NEW_POSTGRES"); archive != "" {
		newer = []string{"docker", "load", "-i", archive}
	}
	for _, args := range [][]string{
		{"sh", "-e", "testdata/postgres-image.sh", "postgres:17", postgres},
		{"sh", "-c", `echo "$0" | docker build -t shop:2 -`, shopImage},
		newer,
	} {
		cmd := e2e.Command(t, args[0], args[1:]...)
		cmd.Env = append(os.Environ(), "DOCKER_HOST=unix://"+h.Docker)
		e2e.Must(t, cmd.Run())
	}
	r, disk := recipes{preset{w, "shop", "shop/db", "shop/data"}, map[string]string{}}, filepath.Join(w.Dir, "disk")
	e2e.Must(t, os.Mkdir(disk, 0o700))
	r.orch("cluster", "init", "--advertise", h.Addr)
	r.orch("backup", "target", "add", "offsite", disk, "--save-key", disk+".key")
	// The only difference from the page: no registry is asked for the images.
	page := strings.ReplaceAll(e2e.Read(t, e2e.Root+"/docs/databases.md"), "    env = ", `    pull = "never", env = `)
	for _, section := range regexp.MustCompile(`(?m)^#+ `).Split(page, -1)[1:] {
		heading, text, _ := strings.Cut(section, "\n")
		r.sections[heading] = text
	}
	return r
}

// follow takes the steps of a section.
func (r recipes) follow(heading string) {
	r.Helper()
	steps, err := e2e.Steps(r.sections[heading])
	require.NoError(r, err)
	require.NotEmpty(r, steps, heading)
	delete(r.sections, heading)
	for _, step := range steps {
		if step.File != "" {
			(&laptop{World: r.World, dir: r.Dir}).edit(step)
			continue
		}
		cmd := e2e.OnFor(r.Context(), r.T, r.Hosts[0], "sh", "-ec", `cd "$0"; PATH=$1:$PATH; `+step.Command,
			r.Dir, filepath.Dir(r.Program()))
		cmd.Env = r.Command(r.Hosts[0]).Env
		out, err := cmd.CombinedOutput()
		require.NoError(r, err, step.Command)
		require.NoError(r, step.Check(string(out), varies), step.Command)
	}
}

func (r recipes) databaseURL(stack string) string {
	return r.orch("exec", stack+"/web", "sh", "-c", `echo "$DATABASE_URL"`)
}

// query connects as the application of a stack does: over the network, with its password.
func (r recipes) query(stack, sql string) string {
	r.Helper()
	return r.orch("exec", stack+"/web", "sh", "-c", `psql "$DATABASE_URL" -Atc "$0"`, sql)
}

func (r recipes) expectOrders(stack, sum string) {
	r.Helper()
	require.Equal(r, sum, r.query(stack, "SELECT sum(id) FROM orders"))
}

func (r recipes) expectLockedOut(stack, url string) {
	r.Helper()
	r.refuses("password authentication failed", "exec", stack+"/web", "psql", url, "-c", "SELECT 1")
}
