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
//orch:covers playbooks/lib/presets.star cmd/e2e/hosts/testdata/presets.star

// The presets of @orch//database.star meet images that behave like the official ones.
func TestPresets(t *testing.T) {
	t.Parallel()
	testneed.Programs(t, "restic", "busybox", "setpriv", "redis-server", "pg_ctlcluster")
	w := newDockerHosts(t, 1)
	h, postgres := w.Hosts[0], installedPostgres(t)
	for _, args := range [][]string{
		{"-e", "testdata/postgres-image.sh", "layout:17", postgres},
		{"-e", "testdata/postgres-image.sh", "layout:18", postgres, "18"},
		{"-e", "testdata/redis-image.sh", "layout:redis"},
	} {
		cmd := e2e.Command(t, "sh", args...)
		cmd.Env = append(os.Environ(), "DOCKER_HOST=unix://"+h.Docker)
		e2e.Must(t, cmd.Run())
	}
	disk := filepath.Join(w.Dir, "disk")
	e2e.Must(t, os.Mkdir(disk, 0o700))
	e2e.Must(t, os.WriteFile(filepath.Join(w.Dir, "s.star"), []byte(e2e.Read(t, "testdata/presets.star")), 0o600))
	w.Orch(h, "cluster", "init", "--advertise", h.Addr)
	w.Orch(h, "backup", "target", "add", "disk", disk, "--save-key", disk+".key")
	for name, do := range map[string]func(preset){
		"v18": preset.version18, "dump": preset.hiddenDump, "files": preset.hiddenFiles, "redis": preset.redis,
	} {
		t.Run(name, func(t *testing.T) { do(preset{w.on(t), name, name + "/db", name + "/data"}) })
	}
}

// installedPostgres returns the folder of this machine's PostgreSQL.
func installedPostgres(t *testing.T) string {
	servers, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres") // the pattern is valid
	if len(servers) == 0 {
		testneed.Programs(t, "/usr/lib/postgresql/VERSION/bin/postgres")
	}
	return filepath.Dir(filepath.Dir(servers[len(servers)-1]))
}

// preset is a stack of testdata/presets.star.
type preset struct {
	*world
	stack, db, data string
}

func (p preset) orch(args ...string) string {
	p.Helper()
	return strings.TrimSpace(p.Orch(p.Hosts[0], args...))
}

func (p preset) deploy(flags ...string) {
	p.orch(append([]string{"run", "--yes", filepath.Join(p.Dir, "s.star"), "--set", "name=" + p.stack}, flags...)...)
}

func (p preset) refuses(why string, args ...string) {
	p.Helper()
	out, err := p.Command(p.Hosts[0], args...).CombinedOutput()
	require.Error(p, err)
	e2e.Says(p.T, string(out), why)
}

// prints waits until the output of a command matches a pattern.
func (p preset) prints(pattern string, args ...string) {
	p.Helper()
	p.Eventually(pattern, func() bool {
		out, _ := p.Command(p.Hosts[0], args...).Output()
		return regexp.MustCompile(pattern).Match(out)
	})
}

func (p preset) sql(query string) string {
	return p.orch("exec", p.db, "psql", "-U", "postgres", "-Atc", query)
}

// backUp returns the id of a new backup.
func (p preset) backUp() string {
	return regexp.MustCompile(`\b[0-9a-f]{8}\b`).FindString(p.orch("backup", "run", p.data))
}

// version18 has all settings in files, needs a password on its socket, and has no health check.
func (p preset) version18() {
	psql := func(query string) []string {
		return []string{"exec", p.db, "psql", "user=admin password=first dbname=shop", "-Atc", query}
	}
	p.deploy()
	p.prints("1", psql("SELECT 1")...)
	p.prints("pg_dumpall", "exec", p.db, "sh", "-c", "cat /proc/[0-9]*/cmdline") // the first dump has to wait
	p.orch("exec", p.db, "sh", "-c", ": >/tmp/go")
	p.prints(`"verified": ?\{`, "backup", "ls", p.stack, "-o", "json")

	p.orch(psql("INSERT INTO orders VALUES (2)")...)
	p.backUp()
	p.orch(psql("DELETE FROM orders; ALTER ROLE admin PASSWORD 'second'")...)
	p.deploy("--set", "password=second")
	p.orch("volume", "restore", p.data, "-y")
	p.prints("^3\n", psql("SELECT sum(id) FROM orders")...)
}

// hiddenDump has the mount that suits version 18, which the VOLUME of version 17 hides.
func (p preset) hiddenDump() {
	const why = "VOLUME /var/lib/postgresql/data"
	p.deploy()
	p.sql("INSERT INTO orders VALUES (2)")
	id := p.backUp()
	p.refuses(why, "volume", "restore", p.data, "-y")
	p.refuses(why, "volume", "restore", p.data, "--as", p.stack+"/copy", "-y")
	require.Equal(p, "3", p.sql("SELECT sum(id) FROM orders"))
	p.prints("failing .*"+why, "backup", "ls", p.stack)

	// The volume is beside the data, not above it.
	p.deploy("--set", "path=/srv", "--accept", "empty-data")
	p.refuses("has written nothing", "volume", "restore", p.data, "-y")

	p.deploy("--set", "path=/var/lib/postgresql/data", "--set", "folder=/var/lib/postgresql/data/pg", // as advised
		"--accept", "empty-data")
	p.orch("volume", "restore", p.data, "--backup", id, "-y")
	require.Equal(p, "3", p.sql("SELECT sum(id) FROM orders"))
	p.prints(" ok ", "backup", "ls", p.stack)
}

// hiddenFiles is like hiddenDump for a backup of files.
func (p preset) hiddenFiles() {
	const why = "VOLUME /var/lib/postgresql/data"
	p.deploy()
	p.refuses(why, "backup", "run", p.data)

	// A VOLUME that isn't used hides nothing.
	p.deploy("--set", "folder=/var/lib/postgresql/17/docker")
	p.backUp()
	p.orch("volume", "restore", p.data, "-y")

	p.deploy()
	p.sql("INSERT INTO orders VALUES (2)")
	p.refuses(why, "volume", "restore", p.data, "-y")
	require.Equal(p, "3", p.sql("SELECT sum(id) FROM orders"))
}

func (p preset) redis() {
	p.deploy("--set", "path=/data")
	p.orch("exec", p.db, "redis-cli", "SET", "answer", "42")
	p.backUp()
	p.orch("backup", "verify", p.data)
	p.orch("exec", p.db, "redis-cli", "FLUSHALL")
	p.orch("volume", "restore", p.data, "-y")
	p.prints("^42\n", "exec", p.db, "redis-cli", "GET", "answer")
}

// Redis keeps passing its check when the disk of its data fails.
func TestRedisOnAReadOnlyDisk(t *testing.T) {
	t.Parallel()
	testneed.Programs(t, "busybox", "setpriv", "redis-server", "mkfs.ext4")
	p := preset{world: newDockerHosts(t, 1)}
	h := p.Hosts[0]
	postgresHosts{recipes{preset: p}}.docker(h, "sh -e testdata/redis-image.sh layout:redis")
	shell := func(script string) { e2e.Must(t, e2e.On(t, h, "sh", "-ec", script).Run()) }
	shell(`mkdir -p /var/srv/disk; mkfs.ext4 -q /tmp/redis.img 32M
		mount -o loop /tmp/redis.img /var/srv/disk; mkdir /var/srv/disk/redis`)
	playbook := filepath.Join(p.Dir, "s.star")
	e2e.Must(t, os.WriteFile(playbook, []byte(`stack("cache", services = [service("db", image = "layout:redis",
    mounts = [bind("/var/srv/disk/redis", "/data")], health = health.cmd(["redis-cli", "PING"]))])`), 0o600))
	p.orch("cluster", "init", "--advertise", h.Addr)
	p.orch("deploy", "--yes", playbook)
	p.orch("exec", "cache/db", "redis-cli", "SET", "answer", "42")

	shell("mount -o remount,ro /var/srv/disk")
	p.Doctor(h).Finds("the disk of its mount /data is read-only")
	shell("mount -o remount,rw /var/srv/disk")
	p.Doctor(h).Healed()
	require.Equal(t, "42", p.orch("exec", "cache/db", "redis-cli", "GET", "answer"))
}
