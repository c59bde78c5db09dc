package hosts

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
	"orch/cmd/internal/testhosts/database"
	"orch/internal/testneed"
)

//orch:covers agent/backup agent/volume engine/backup engine/membership engine/volume internal/restic
//orch:covers cmd/internal/bootstrap cmd/internal/daemon cmd/internal/sshexec

// destroy kills hosts at once, and starts empty ones at their addresses.
func destroy(t *testing.T, hosts ...*testhosts.Host) {
	t.Helper()
	for _, h := range hosts {
		e2e.Must(t, h.Crash())
	}
	var all errgroup.Group
	for _, h := range hosts {
		e2e.Must(t, h.Wipe())
		all.Go(func() error { return h.Boot(t.Context()) })
	}
	e2e.Must(t, all.Wait())
}

// inventoryOf writes an inventory, and has a test that fails show the logs of its hosts.
func (o *operator) inventoryOf(hosts ...*testhosts.Host) string {
	var lines strings.Builder
	for _, h := range hosts {
		fmt.Fprintln(&lines, h.Addr)
	}
	o.t.Cleanup(func() {
		for _, h := range hosts {
			if log, _ := os.ReadFile(h.Path("/var/lib/orch/orch.log")); o.t.Failed() {
				o.t.Logf("orch.log of %s:\n%s", h.Name, log[max(0, len(log)-6000):])
			}
		}
	})
	return o.file("hosts.txt", lines.String())
}

const dbPlaybook = `
data = volume("data", owner = "70:70", backup = backup("offsite"))
image = build("postgres")
stack("db", services = [
    service("postgres", image = image, command = ["/start"], user = "70:70", mounts = [mount(data, "/data")],
        env = {"PASSWORD": secret("password", generate = 24)}, constraints = ["node.labels.disk == ssd"],
        ports = [port(5432, publish = ` + database.Port + `)], stop_signal = "SIGINT", drain = "0s",
        health = health.tcp(5432, interval = "500ms"), update = rollout(monitor = "0s")),
    service("nap", runtime = "process", command = ["tail", "-f", "/dev/null"], replicas = 3, drain = "0s",
        update = rollout(monitor = "0s")),
])
`

// All three hosts of a cluster are lost with their disks. A fourth one has the backups, and builds the image.
func TestEverythingComesBackFromNothing(t *testing.T) {
	testneed.Programs(t, "restic")
	testneed.That(t, "a database", database.Missing())
	set, o := sshHosts(t, 4, true)
	nodes, outside := set.Hosts[:3], set.Hosts[3]
	inventory := o.inventoryOf(nodes...)
	o.run(0, "bootstrap", "-F", o.ssh, inventory)
	o.run(0, "node", "label", "n2", "disk=ssd")
	o.run(0, "operator", "add", "colleague", "--role", "admin", "--out", "colleague.json")
	o.run(0, "context", "import", "colleague", "colleague.json")
	e2e.Must(t, os.Mkdir(outside.Path("/opt/backups"), 0o700))
	o.run(0, "backup", "target", "add", "offsite", "sftp:root@"+outside.Addr+":/opt/backups",
		"--ssh-key", set.KeyFile(), "--known-hosts", set.KnownHosts(), "--save-key", "offsite.key")

	e2e.Must(t, os.Mkdir(filepath.Join(o.dir, "postgres"), 0o755))
	e2e.Must(t, database.WriteFiles(t.Context(), filepath.Join(o.dir, "postgres", "files.tar")))
	o.file("postgres/Dockerfile", "FROM scratch\nADD files.tar /\n")
	o.env = []string{"DOCKER_HOST=unix://" + outside.Docker}
	o.run(0, "deploy", "--yes", o.file("db.star", dbPlaybook))
	e2e.Must(t, outside.StopDocker(t.Context())) // nothing can be built from here on
	readPassword := func() string {
		out := o.run(0, "--context", "colleague", "exec", "db/postgres", "sh", "-c", `echo "<$PASSWORD>"`)
		return regexp.MustCompile("<.{24}>").FindString(out)
	}
	password := readPassword()
	require.NotEmpty(t, password)

	db, err := database.Attach(t.Context(), &testhosts.Set{Hosts: nodes}, "", 5)
	e2e.Must(t, err)
	defer db.Close()
	e2e.Must(t, db.AwaitWrites(t.Context(), 100))
	committed, err := db.Query(t.Context(), "SELECT id FROM written")
	e2e.Must(t, err)
	o.run(0, "backup", "run", database.Volume)
	e2e.Must(t, db.AwaitWrites(t.Context(), 20))
	destroy(t, nodes...)
	db.Close()

	out := o.run(0, "bootstrap", "-F", o.ssh, inventory, "--restore", "offsite", "--key", "offsite.key")
	require.Regexp(t, `db/data +n2 +backup of `, out)

	rows, err := db.Query(t.Context(), "SELECT id FROM written")
	e2e.Must(t, err)
	require.GreaterOrEqual(t, len(committed), 100)
	require.Empty(t, slices.DeleteFunc(committed, func(id string) bool { return slices.Contains(rows, id) }))
	require.Equal(t, password, readPassword())
	e2e.Says(t, o.run(0, "node", "inspect", "n2"), "disk", "ssd")
	require.Equal(t, 2, strings.Count(o.run(0, "cluster", "info"), "voter"))
	asColleague := func(args ...string) *e2e.Cmd {
		return o.command(append([]string{"--context", "colleague"}, args...)...)
	}
	e2e.Doctor{T: t, Command: asColleague}.Healed()
}

const notesPlaybook = `
data = volume("data", backup = backup("disk", consistency = "live"))
stack("notes", services = [service("pad", runtime = "process", mounts = [mount(data, "/opt/data")],
    command = ["sh", "-c", "echo start >>$ORCH_MOUNT_DATA/starts; exec tail -f /dev/null"],
    constraints = ["node.labels.disk == ssd"], update = rollout(monitor = "0s"))])
`

// interrupt runs a command until it prints some words.
func (o *operator) interrupt(words string, args ...string) {
	o.t.Helper()
	cmd := o.command(args...)
	out, err := cmd.StdoutPipe()
	e2e.Must(o.t, err)
	cmd.Stderr = cmd.Stdout
	e2e.Must(o.t, cmd.Start())
	found := false
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if !found && strings.Contains(lines.Text(), words) {
			found = true
			e2e.Must(o.t, cmd.Process.Signal(os.Interrupt))
		}
	}
	o.t.Logf("interrupted at %q: %v", words, cmd.Wait())
	require.True(o.t, found)
}

func TestRestoresOverSSH(t *testing.T) {
	t.Parallel()
	testneed.Programs(t, "restic")
	set, o := bootstrapHosts(t, 2)
	inventory, target := o.inventoryOf(set.Hosts...), filepath.Join(set.Dir, "backups")
	bootstrap := func(args ...string) []string { return append([]string{"bootstrap", "-F", o.ssh, inventory}, args...) }
	restore := bootstrap("--restore", "disk", "--key", "disk.key")
	starts := func() int {
		return strings.Count(o.run(0, "exec", "notes/pad", "sh", "-c", "cat $ORCH_MOUNT_DATA/starts"), "start\n")
	}
	e2e.Must(t, os.Mkdir(target, 0o700))
	o.run(0, bootstrap()...)
	o.run(0, "node", "label", "n1", "disk=ssd")
	o.run(0, "node", "label", "n2", "rack=r7")
	o.run(0, "node", "pause", "n2")
	o.run(0, "backup", "target", "add", "disk", target, "--save-key", "disk.key")
	o.run(0, "deploy", o.file("notes.star", notesPlaybook))
	o.run(0, "backup", "run", "notes/data")
	file := filepath.Join(set.Dir, "state.orch")
	key := file + ".key"
	o.run(0, "cluster", "backup", file, "--save-key", key)
	e2e.Says(t, o.run(1, restore...), `nothing was changed: a restore needs empty hosts, but n1 is an engine`)

	// It continues after a failure, and after an interrupt at any step.
	destroy(t, set.Hosts...)
	e2e.Says(t, o.run(1, bootstrap("--restore", set.Dir, "--key", "disk.key")...), "there is no backup of a cluster at")
	for _, words := range []string{"n1: write ", "admit it as", "Recovering volume"} {
		o.interrupt(words, restore...)
	}
	require.Regexp(t, `notes/data +n1 +backup of `, o.run(0, restore...))
	require.Equal(t, 2, starts())
	require.Regexp(t, `n2 .*pause`, o.run(0, "node", "ls"))

	// Bootstrap adds hosts to the cluster that `orch cluster restore` has left on one of them.
	destroy(t, set.Hosts...)
	program := filepath.Join(set.Dir, "orch")
	e2e.CopyProgram(t, o.orch, program)
	restoreOnHost := func(env ...string) {
		args := slices.Concat([]string{"-u", "ORCH_HOME", "-u", "XDG_STATE_HOME", "HOME=/root"}, env,
			[]string{program, "cluster", "restore", file, "--key", key, "--advertise", set.Hosts[0].Addr})
		out, err := e2e.On(t, set.Hosts[0], "env", args...).CombinedOutput()
		require.NoError(t, err, string(out))
	}
	restoreOnHost("ORCH_HOME=/opt/elsewhere")
	e2e.Says(t, o.run(1, bootstrap()...), "so no new one is created", "--data-dir /opt/elsewhere")
	destroy(t, set.Hosts[0])
	restoreOnHost()
	e2e.Says(t, o.run(0, bootstrap()...), `Found cluster "orch"`)
	e2e.Says(t, o.run(0, "node", "inspect", "n2"), "r7")
	require.Regexp(t, `notes/data +n1 +backup of `, o.run(0, bootstrap("--restore", file, "--key", key)...))
	require.Equal(t, 2, starts())

	// A file of an earlier release has no volumes' backups, and its nodes have other names.
	destroy(t, set.Hosts[0])
	old, err := filepath.Abs("../compat/testdata/teams/5521930.backup")
	e2e.Must(t, err)
	alone := o.file("alone.txt", set.Hosts[0].Addr+" name=new\n")
	o.interrupt("Restored the cluster's state", "bootstrap", "-F", o.ssh, alone, "--restore", old)
	require.Equal(t, 1, strings.Count(o.run(0, "node", "ls"), " up"))
}
