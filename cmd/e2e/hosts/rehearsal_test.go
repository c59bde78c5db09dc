package hosts

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/creack/pty"
	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
	"orch/internal/testneed"
)

//orch:covers agent/backup agent/volume engine/backup engine/membership engine/volume internal/restic
//orch:covers cmd/internal/bootstrap cmd/internal/daemon cmd/internal/sshexec

const ledgerPlaybook = `
def keeper(name, consistency):
    return service(name, runtime = "process", command = ["tail", "-f", "/dev/null"], drain = "0s",
        mounts = [mount(volume(name, backup = backup("disk", consistency = consistency)), "/opt/" + name)],
        update = rollout(monitor = "0s"))

stack("shop", services = [keeper("files", "live"), keeper("dumped", dump(
    ["sh", "-c", "echo rows; cat $ORCH_MOUNT_DUMPED/rows || true"],
    restore = ["sh", "-c", "tail -n +2 >$ORCH_MOUNT_DUMPED/rows"]))])
`

// changeTimes returns when each file and folder was modified. That also shows a lock that has come and gone.
func changeTimes(t *testing.T, dir string) map[string]int64 {
	all := map[string]int64{}
	e2e.Must(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			all[path] = info.ModTime().UnixNano()
		}
		return err
	}))
	return all
}

// A cluster of two hosts is forked by mistake, is lost, and comes back on one host with another name and address.
func TestRestoresOnOtherHosts(t *testing.T) {
	t.Parallel()
	testneed.Programs(t, "restic")
	set, o := bootstrapHosts(t, 3)
	prod, spare := o.inventoryOf(set.Hosts[:2]...), o.file("spare.txt", set.Hosts[2].Addr+" name=spare\n")
	onSpare := func(args ...string) []string { return append([]string{"bootstrap", "-F", o.ssh, spare}, args...) }
	restore := func(args ...string) []string {
		return onSpare(append(args, "--restore", "disk", "--key", "disk.recovery-key")...)
	}
	volumes := []string{"files", "dumped"}
	onRows := func(volume, command string) string {
		return o.run(0, "exec", "shop/"+volume, "sh", "-c", command+" $ORCH_MOUNT_"+strings.ToUpper(volume)+"/rows")
	}
	save := func(rows string) (ids []string) {
		for _, v := range volumes {
			onRows(v, "echo "+rows+" >")
			ids = append(ids, regexp.MustCompile(`\b[0-9a-f]{8}\b`).FindString(o.run(0, "backup", "run", "shop/"+v)))
		}
		return ids
	}
	has := func(rows string) {
		t.Helper()
		for _, v := range volumes {
			require.Regexp(t, "(?m)^"+rows+"$", onRows(v, "cat"))
		}
	}
	target := filepath.Join(set.Dir, "backups")
	e2e.Must(t, os.Mkdir(target, 0o700))
	o.run(0, "bootstrap", "-F", o.ssh, prod)
	o.run(0, "backup", "target", "add", "disk", target)
	o.run(0, "webhook", "add", "ops", "http://127.0.0.1:1/", "--on", "job.failed") // on the test host itself
	o.run(0, "deploy", o.file("shop.star", ledgerPlaybook))
	save("1000")
	e2e.Says(t, o.run(1, "bootstrap", "-F", o.ssh, prod, "--restore", "disk", "--key", "disk.recovery-key",
		"--rehearse"), "needs spare hosts")

	// Without --rehearse, the spare host becomes a fork, and both clusters notice.
	e2e.Says(t, o.run(0, restore("--dry-run")...), "this cluster still runs at context orch.")
	e2e.Says(t, o.run(0, restore()...), "the same cluster still runs at context orch,")
	o.run(0, "backup", "run", "cluster")
	o.run(0, "context", "use", "orch")
	save("2000")
	o.run(0, "context", "use", "orch-2")
	forked := save("10")
	for _, context := range []string{"orch", "orch-2"} {
		e2e.Says(t, o.run(1, "--context", context, "doctor"), "another cluster writes to the same target")
	}
	destroy(t, set.Hosts...)

	// A new cluster gets neither the key file nor the path.
	o.run(0, onSpare("--cluster", "staging")...)
	add := []string{"backup", "target", "add", "disk", target, "--key", "disk.recovery-key"}
	e2e.Says(t, o.run(1, add...), "is the key file of another cluster")
	e2e.Says(t, o.run(1, append(add, "--save-key", "staging.key")...), "has the backups of another cluster")
	destroy(t, set.Hosts[2])

	out := o.run(1, restore("--yes")...)
	e2e.Says(t, out, "has 2 forks", "which was restored at", "name one with --backup ID")
	id := regexp.MustCompile(`(\w{8}) of .* at ` + set.Hosts[0].Addr).FindStringSubmatch(out)[1]

	before := changeTimes(t, target)
	e2e.Says(t, o.run(0, restore("--rehearse", "--backup", id)...),
		"This is a rehearsal", "backup of ", "Stacks that are back: shop", "This run took", "to orch-rehearsal")
	has("2000")
	e2e.Must(t, set.Hosts[2].Crash())
	e2e.Must(t, set.Hosts[2].Boot(t.Context()))
	o.run(0, restore("--rehearse", "--backup", id)...)
	for _, args := range [][]string{
		{"backup", "run", "cluster"}, {"webhook", "test", "ops"}, add, {"backup", "target", "key", add[3]}, restore(),
	} {
		require.Regexp(t, "a rehearsal", o.run(1, args...))
	}
	o.run(0, "backup", "verify", "cluster")
	out = o.run(0, onSpare("--reset", "--yes")...)
	e2e.Says(t, out, "Context orch-rehearsal is removed")
	require.NotContains(t, out, "Context orch is removed")
	require.Equal(t, before, changeTimes(t, target))

	if strings.Contains(out, "some data may stay") { // Docker is installed, but doesn't run
		e2e.Says(t, o.run(1, restore()...), "remove its file /var/lib/orch.rehearsal")
		e2e.Must(t, e2e.On(t, set.Hosts[2], "rm", "/var/lib/orch.rehearsal").Run())
	}

	// On a terminal, the restore asks.
	keyboard, terminal, err := pty.Open()
	e2e.Must(t, err)
	defer keyboard.Close()
	defer terminal.Close()
	fmt.Fprintln(keyboard, id)
	asking := o.command(restore()...)
	asking.Stdin = terminal
	said, err := asking.CombinedOutput()
	require.NoError(t, err, string(said))
	has("2000")
	require.NotRegexp(t, `(?m)^\S+-2 `, o.run(0, "--context", "orch", "operator", "ls"))
	o.run(0, "backup", "run", "cluster")
	o.run(0, "doctor")

	e2e.Says(t, o.run(1, "volume", "restore", "shop/files", "--backup", "none", "--yes"), forked[0])
	for i, v := range volumes {
		e2e.Says(t, o.run(0, "volume", "restore", "shop/"+v, "--backup", forked[i], "--yes"), "has no record of backup")
	}
	has("10")
}

// A rehearsal has the real cluster's id, and so have its volumes.
func TestNoRestoreFindsTheVolumesOfARehearsal(t *testing.T) {
	t.Parallel()
	set, o := sshHosts(t, 1, true)
	h := set.Hosts[0]
	inventory := o.file("hosts.txt", h.Addr+"\n")
	bootstrap := func(exit int, flags ...string) string {
		return o.run(exit, append([]string{"bootstrap", "-F", o.ssh, "--yes", inventory}, flags...)...)
	}
	e2e.Must(t, set.Load(t.Context(), e2e.Image))
	bootstrap(0)
	state := filepath.Join(set.Dir, "state")
	key := state + ".key"
	o.run(0, "cluster", "backup", state, "--save-key", key)
	bootstrap(0, "--reset")
	bootstrap(0, "--restore", state, "--key", key, "--rehearse")
	o.run(0, "deploy", o.file("shop.star", `stack("shop", services = [service("db", image = "`+e2e.Image+`",
    mounts = [mount("data", "/data")], update = rollout(monitor = "0s"))])`))

	const refusal = "the volumes of a rehearsal"
	e2e.Must(t, e2e.On(t, h, "/usr/local/bin/orch", "cluster", "leave", "--force", "--yes").Run())
	out, _ := e2e.On(t, h, "/usr/local/bin/orch", "cluster", "restore", state, "--key", key).CombinedOutput()
	e2e.Says(t, string(out), refusal)
	e2e.Says(t, bootstrap(1, "--restore", state, "--key", key), refusal)
	e2e.Says(t, bootstrap(0, "--reset"), "no restore can use this host")
	e2e.Says(t, bootstrap(1, "--restore", state, "--key", key), refusal)
	require.NotContains(t, bootstrap(0, "--reset", "--delete-data"), "stay in Docker")
	bootstrap(0, "--restore", state, "--key", key)
}
