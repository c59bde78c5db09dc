package hosts

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
	"orch/internal/testneed"
)

//orch:covers docs/mariadb.md playbooks/examples/wordpress.star playbooks/lib/mariadb* cmd/e2e/hosts/testdata/wordpress*

// newMariaDBHost returns a cluster of one host, with the images and the page of MariaDB and WordPress.
func newMariaDBHost(t *testing.T, stack string) recipes {
	testneed.Programs(t, "restic", "apt-get", "dpkg-deb", "curl")
	w := newDockerHosts(t, 1)
	r := recipes{preset{w, stack, stack + "/db", stack + "/db-data"}, map[string]string{}}
	postgresHosts{r}.docker(w.Hosts[0], `testdata/wordpress-images.sh
		printf 'FROM mariadb:11.8\nSTOPSIGNAL SIGKILL\nENTRYPOINT ["sleep", "9999"]\n' | docker build -t shop:2 -`)
	disk := filepath.Join(w.Dir, "disk")
	e2e.Must(t, os.Mkdir(disk, 0o700))
	r.orch("cluster", "init", "--advertise", w.Hosts[0].Addr)
	r.orch("backup", "target", "add", "offsite", disk, "--save-key", disk+".key")
	page := strings.NewReplacer( // the mount covers the VOLUME, and no public CA is needed
		`"shop:2"`, `"shop:2", mounts = [tmpfs("/var/lib/mysql")]`, "blog.example.com", "blog.localhost",
	).Replace(e2e.Read(t, e2e.Root+"/docs/mariadb.md"))
	for _, section := range regexp.MustCompile(`(?m)^#+ `).Split(page, -1)[1:] {
		heading, text, _ := strings.Cut(section, "\n")
		r.sections[heading] = text
	}
	t.Cleanup(func() {
		if t.Failed() {
			for _, args := range [][]string{{"ps", "-a"}, {"doctor"}, {"logs", stack, "--tail", "40"}} {
				_ = r.CommandFor(context.Background(), r.Hosts[0], args...).Run() // for the log
			}
		}
	})
	return r
}

// asApplication runs SQL, which is its $0, with the login in $DATABASE_URL.
const asApplication = `login=${DATABASE_URL#*://} password=${DATABASE_URL%@*}
	MYSQL_PWD=${password##*:} mariadb -h db -u "${login%%:*}" -Ne "$0" "${DATABASE_URL##*/}"`

// TestMariaDB does what docs/mariadb.md says about the database.
func TestMariaDB(t *testing.T) {
	t.Parallel()
	r := newMariaDBHost(t, "shop")
	client := func(sql string) []string { return []string{"exec", "shop/web", "sh", "-c", asApplication, sql} }
	sql := func(text string) string { t.Helper(); return r.orch(client(text)...) }
	admin := func(text string) string { t.Helper(); return r.orch("exec", r.db, "mariadb", "-Ne", text) }
	path := filepath.Join(r.Dir, "shop.star")
	edit := func(old, replacement string) {
		e2e.Must(t, os.WriteFile(path, []byte(strings.Replace(e2e.Read(t, path), old, replacement, 1)), 0o600))
	}
	r.follow("MariaDB and WordPress")
	sql("CREATE TABLE orders (id int, body longblob); INSERT INTO orders VALUES (1, REPEAT(x'ff00', 6e6));" +
		"CREATE VIEW total AS SELECT sum(id), sum(length(body)) FROM orders;" +
		"CREATE FUNCTION one() RETURNS int RETURN 1")
	r.refuses("denied", client("SELECT * FROM mysql.user")...)
	admin("CREATE DATABASE `by hand`; CREATE USER reader IDENTIFIED BY 'it''s'; GRANT SELECT ON app.* TO reader")

	e2e.Must(t, os.WriteFile(filepath.Join(r.Dir, "password"), []byte(`a'b\"$c é`), 0o600))
	edit(`version = "11.8",`, `version = "11.8", databases = ["my_wiki"], settings = {"max_connections": 10},
		check_query = "SELECT count(*) FROM orders",`)
	r.orch("deploy", path)
	r.orch("secret", "rotate", "shop/db-my-wiki-password", "--from", filepath.Join(r.Dir, "password"))
	asWiki := []string{"exec", "shop/web", "mariadb", "-hdb", "-umy_wiki", `-pa'b\"$c é`, "-Ne", "SHOW DATABASES"}
	require.Equal(t, "information_schema\nmy_wiki", r.orch(asWiki...))

	good := r.backUp()
	r.orch("backup", "verify", r.data)
	sql("DELETE FROM orders")
	r.backUp()
	r.refuses("the query found no data", "backup", "verify", r.data)
	admin("DROP DATABASE `by hand`; DROP USER reader")
	old := r.databaseURL("shop")
	r.orch("secret", "rotate", "shop/db-password")
	r.orch("volume", "restore", r.data, "--backup", good, "--yes")
	require.Equal(t, "1\t12000000\t1", sql("SELECT *, one() FROM total"))
	r.refuses("Access denied", "exec", "shop/web", "env", "DATABASE_URL="+old, "sh", "-c", asApplication, "DO 1")
	require.Equal(t, "1", r.orch("exec", "shop/web", "mariadb", "-hdb", "-ureader", "-pit's", "-Ne",
		"SELECT count(*) FROM app.orders"))
	require.Contains(t, admin("SHOW DATABASES"), "by hand")
	r.backUp()
	r.orch("backup", "verify", r.data)
	r.Doctor(r.Hosts[0]).Healed()

	// An application that leaks connections is reported, and doesn't lock out backups.
	leak := "while :; do (" + asApplication + ") >/dev/null 2>&1 & sleep 0.3; done"
	r.orch("exec", "shop/web", "sh", "-c", "("+leak+") >/dev/null 2>&1 &", "SELECT sleep(9999)")
	r.Doctor(r.Hosts[0]).Finds("all of its connections are in use")
	r.backUp()
	r.orch("service", "restart", "shop/web")
	r.Doctor(r.Hosts[0]).Healed()

	// The files claim to be of another series, as after a change of version.
	r.orch("exec", r.db, "sh", "-c", "printf 11.4.2-MariaDB >/var/lib/mysql/mariadb_upgrade_info")
	r.follow("Change the version")
	require.Equal(t, "1\t12000000", sql("SELECT * FROM total"))
	r.orch("exec", r.db, "sh", "-c", "printf 11.4.2-MariaDB >/var/lib/mysql/mariadb_upgrade_info; kill 1")
	r.Doctor(r.Hosts[0]).Finds(`Deploy version = "11.4" again`)
}

// TestWordPress runs the example from WordPress's installer to a restore.
func TestWordPress(t *testing.T) {
	t.Parallel()
	r := newMariaDBHost(t, "blog")
	r.follow("WordPress")
	jar, root := filepath.Join(r.Dir, "cookies"), filepath.Join(r.Dir, "root.pem")
	e2e.Must(t, os.WriteFile(root, []byte(r.orch("route", "root")), 0o600))
	curl := func(path string, args ...string) string {
		t.Helper()
		out, err := e2e.On(t, r.Hosts[0], "curl", append(args, "-sS", "--cacert", root, "-b", jar, "-c", jar,
			"--resolve", "blog.localhost:443:"+r.Hosts[0].Addr, "https://blog.localhost"+path)...).Output()
		require.NoError(t, err)
		return string(out)
	}
	require.Contains(t, curl("/wp-admin/install.php?step=2", "-d", "weblog_title=Notes&user_name=editor&pw_weak=1&"+
		"admin_password=secret&admin_password2=secret&admin_email=editor@example.com&blog_public=0"), "Success!")
	curl("/wp-login.php", "-d", "log=editor&pwd=secret")
	nonce := "X-WP-Nonce: " + curl("/wp-admin/admin-ajax.php?action=rest-nonce")
	api := func(route string, args ...string) string {
		t.Helper()
		return curl("/?rest_route=/wp/v2/"+route, append(args, "-H", nonce)...)
	}
	upload := strings.Repeat("an upload\n", 3e5) // more than PHP accepts by default
	e2e.Must(t, os.WriteFile(filepath.Join(r.Dir, "note.txt"), []byte(upload), 0o600))
	media := regexp.MustCompile(`(?s)^\{"id":(\d+).*"source_url":"https://blog.localhost([^"]*)"`).FindStringSubmatch(
		strings.ReplaceAll(api("media", "-F", "file=@"+filepath.Join(r.Dir, "note.txt")), `\/`, "/"))
	require.NotNil(t, media)

	// Only cron publishes a post that has become due.
	api("posts", "-d", "title=Scheduled&status=future&date=2099-01-01T00:00:00")
	r.orch("exec", "blog/web", "php", "-r", fmt.Sprintf(`require 'wp-load.php';
		$id = get_posts(['post_status' => 'future'])[0]->ID;
		$wpdb->update($wpdb->posts, ['post_date' => '%s', 'post_date_gmt' => '%[1]s'], ['ID' => $id]);
		wp_schedule_single_event(1, 'publish_future_post', [$id]);`, "2020-01-01 00:00:00"))
	r.orch("job", "run", "blog/cron")
	require.Contains(t, curl("/?rest_route=/wp/v2/posts"), "Scheduled")

	r.orch("backup", "run", "blog")
	r.orch("backup", "verify", r.data)
	api("media/"+media[1]+"&force=true", "-X", "DELETE")
	require.Contains(t, curl(media[2]), "Not Found")
	r.orch("volume", "restore", "blog", "--yes")
	require.Equal(t, "3000000", curl(media[2], "-o", "/dev/null", "-w", "%{size_download}"))
	require.Contains(t, api("media/"+media[1]), "note.txt")
	r.Doctor(r.Hosts[0]).Healed()
}
