package hosts

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
	"orch/cmd/internal/testhosts/database"
	"orch/engine/api"
	"orch/internal/testneed"
)

//orch:covers agent/backup agent/volume engine/backup engine/volume internal/restic cmd/e2e/hosts/sets_client_test.go

// The playbook doesn't say which volume is backed up first, and the files come first in it and in the alphabet.
const shopPlaybook = `
def server(name, volume_name, **more):
    data = volume(volume_name, owner = "70:70", backup = backup("offsite", every = "1m"))
    return service(name, image = build(name), user = "70:70", mounts = [mount(data, "/data")],
        constraints = ["node.labels.disk == ssd"], drain = "0s", update = rollout(monitor = "0s"), **more)
stack("shop", services = [
    server("app", "blobs", command = ["/testserver"], ports = [port(8888, publish = ` + storePort + `)],
        health = health.tcp(8888, interval = "500ms")),
    server("postgres", "data", command = ["/start"], ports = [port(5432, publish = ` + database.Port + `)],
        health = health.tcp(5432, interval = "500ms"), stop_signal = "SIGINT"),
])
`

const shopRows, shopFiles = "shop/data", "shop/blobs"

var skipWarning = regexp.MustCompile(`backup \w+ of ` + shopRows + ` is newer, but is skipped`)

// application is a database and a file store in a cluster of an engine and two workers. A fourth host has the backups.
type application struct {
	*operator
	client    *uploader
	engine    *testhosts.Host
	holder    *testhosts.Host // the worker that has the database
	spare     *testhosts.Host // the other one
	inventory string
}

// No row lacks its file, whenever their node is lost and however they come back.
func TestSetsKeepRowsWithTheirFiles(t *testing.T) {
	t.Parallel()
	a := newApplication(t)
	random, skipped := rand.New(rand.NewPCG(1, 0)), map[string]bool{}
	anyMoment := func() {
		a.run(0, "backup", "run", "shop", "--detach")
		a.client.await(random.IntN(300))
	}
	betweenBackups := func() {
		since := time.Now()
		a.run(0, "backup", "run", "shop", "--detach")
		a.awaitBackup(shopRows, since, false)
		a.client.await(random.IntN(10))
	}
	inSchedule := func() {
		a.awaitBackup(shopRows, time.Now(), true)
		a.client.await(random.IntN(10))
	}
	afterSchedule := func() {
		a.awaitBackup(shopFiles, a.awaitBackup(shopRows, time.Now(), true), true)
		a.client.await(random.IntN(100))
	}
	for i, awaitMoment := range []func(){
		betweenBackups, anyMoment, inSchedule, anyMoment, betweenBackups,
		anyMoment, afterSchedule, betweenBackups, anyMoment, anyMoment,
	} {
		if i%3 != 1 { // otherwise, the newest complete set may be from before the last loss
			a.backUp()
		}
		awaitMoment()
		if warning := skipWarning.FindString(a.loseNode(fmt.Sprint("loss ", i+1))); warning != "" {
			skipped[warning] = true // the next recovery may skip the same backup
		}
	}
	t.Logf("%d losses have cut a set short", len(skipped))
	require.NotEmpty(t, skipped, "no loss fell between the backups of a set")

	a.run(0, "volume", "move", shopFiles, a.spare.Name)
	a.restoreAndUndelete()

	a.client.await(20)
	until := time.Now()
	a.run(0, "backup", "run", "shop")
	betweenBackups()
	destroy(t, a.engine, a.holder, a.spare)
	out := a.run(0, "bootstrap", "-F", a.ssh, a.inventory, "--restore", "offsite", "--key", "offsite.key")
	require.Regexp(t, shopRows+` +`+a.holder.Name+` +backup of `, out)
	require.Regexp(t, shopFiles+` +`+a.spare.Name+` +backup of `, out)
	a.client.check("the loss of all hosts", until)
	a.backUp()
	a.awaitHealth()
}

func newApplication(t *testing.T) *application {
	testneed.Programs(t, "restic")
	testneed.That(t, "a database", database.Missing())
	set, o := sshHosts(t, 4, true)
	a := &application{operator: o, engine: set.Hosts[0], holder: set.Hosts[1], spare: set.Hosts[2]}
	outside := set.Hosts[3]
	o.inventoryOf(a.engine, a.holder, a.spare)
	a.inventory = o.file("hosts.txt", fmt.Sprintf(
		"%s role=engine\n%s role=worker label.disk=ssd\n%s role=worker label.disk=ssd\n",
		a.engine.Addr, a.holder.Addr, a.spare.Addr))
	o.run(0, "bootstrap", "-F", o.ssh, a.inventory)
	e2e.Must(t, os.Mkdir(outside.Path("/opt/backups"), 0o700))
	o.run(0, "backup", "target", "add", "offsite", "sftp:root@"+outside.Addr+":/opt/backups",
		"--ssh-key", set.KeyFile(), "--known-hosts", set.KnownHosts(), "--save-key", "offsite.key")

	e2e.Must(t, os.Mkdir(filepath.Join(o.dir, "postgres"), 0o755))
	e2e.Must(t, database.WriteFiles(t.Context(), filepath.Join(o.dir, "postgres", "files.tar")))
	o.file("postgres/Dockerfile", "FROM scratch\nADD files.tar /\n")
	e2e.Must(t, (&testhosts.Set{Dir: set.Dir, Hosts: []*testhosts.Host{outside}}).Load(t.Context(), e2e.Image))
	e2e.Must(t, os.Mkdir(filepath.Join(o.dir, "app"), 0o755))
	o.file("app/Dockerfile", "FROM "+e2e.Image+"\nENTRYPOINT []\n")
	o.env = []string{"DOCKER_HOST=unix://" + outside.Docker}
	o.run(0, "node", "pause", a.spare.Name)
	o.run(0, "deploy", "--yes", o.file("shop.star", shopPlaybook))
	o.run(0, "node", "activate", a.spare.Name)
	e2e.Must(t, outside.StopDocker(t.Context()))
	a.client = startUploader(t, a.engine.Addr)
	return a
}

// backups returns the backups of a volume, newest first.
func (a *application) backups(volume string) []*api.Backup {
	a.t.Helper()
	list, err := a.engine.Client().ListBackups(a.t.Context(),
		connect.NewRequest(&api.ListBackupsRequest{Subject: volume}))
	e2e.Must(a.t, err)
	return list.Msg.Backups
}

// awaitBackup waits for a backup of a volume that is taken after a time, and returns when it was taken.
func (a *application) awaitBackup(volume string, since time.Time, isScheduled bool) (taken time.Time) {
	a.t.Helper()
	if !e2e.Becomes(e2e.Awaited, func() bool {
		return slices.ContainsFunc(a.backups(volume), func(b *api.Backup) bool {
			taken = b.TakenAt.AsTime()
			return taken.After(since) && (b.By == "") == isScheduled
		})
	}) {
		a.t.Fatalf("%s got no backup:\n%s", volume, a.run(0, "backup", "ls", "-o", "wide"))
	}
	return taken
}

// backUp takes a complete set, with some new rows.
func (a *application) backUp() {
	a.t.Helper()
	a.client.await(20)
	since := time.Now()
	a.run(0, "backup", "run", "shop", "--detach")
	a.awaitBackup(shopFiles, a.awaitBackup(shopRows, since, false), false)
}

// rowsUntil returns when the backup was taken that a plan gives to the database.
func (a *application) rowsUntil(plan string) time.Time {
	a.t.Helper()
	found := regexp.MustCompile(`Volume ` + shopRows + ` on \w+ gets backup (\w+)`).FindStringSubmatch(plan)
	require.NotNil(a.t, found, plan)
	all := a.backups(shopRows)
	i := slices.IndexFunc(all, func(b *api.Backup) bool { return b.ShortID() == found[1] })
	require.NotEqual(a.t, -1, i, "backup %s is gone", found[1])
	return all[i].TakenAt.AsTime()
}

// loseNode destroys the worker that has both volumes, recovers them on the other one, and replaces the host. It returns
// the output of the recovery.
func (a *application) loseNode(what string) string {
	a.t.Helper()
	lost := a.holder.Name
	destroy(a.t, a.holder)
	isDown := regexp.MustCompile(`(?m)^` + lost + ` .* down `)
	require.True(a.t, e2e.Becomes(e2e.Awaited, func() bool { return isDown.MatchString(a.run(0, "node", "ls")) }))
	out := a.run(0, "volume", "recover", "--from", lost, "--yes")
	// Each further file would make all later backups, recoveries and checks slower.
	resume := a.client.pause()
	defer resume()
	a.client.forget(a.client.check(what, a.rowsUntil(out)))
	require.NotContains(a.t, out, "files that are missing")
	a.run(0, "node", "rm", lost)
	a.run(0, "bootstrap", "-F", a.ssh, a.inventory)
	a.holder, a.spare = a.spare, a.holder
	return out
}

// attempts returns how many tasks each slot has had.
func (a *application) attempts() map[string]int {
	a.t.Helper()
	list, err := a.engine.Client().ListTasks(a.t.Context(),
		connect.NewRequest(&api.ListTasksRequest{Stack: "shop", All: true}))
	e2e.Must(a.t, err)
	count := map[string]int{}
	for _, task := range list.Msg.Tasks {
		count[task.SlotId] = max(count[task.SlotId], int(task.Attempt))
	}
	require.Len(a.t, count, 2)
	return count
}

// restoreAndUndelete takes the stack back to a set, and reverses that.
func (a *application) restoreAndUndelete() {
	restartsOnce := func(args ...string) string {
		want := a.attempts()
		for slot := range want {
			want[slot]++
		}
		out := a.run(0, args...)
		require.True(a.t, e2e.Becomes(e2e.Awaited, func() bool {
			now := a.attempts()
			return now["shop/app.1"] >= want["shop/app.1"] && now["shop/postgres.1"] >= want["shop/postgres.1"]
		}))
		a.client.await(20)
		require.Equal(a.t, want, a.attempts())
		return out
	}
	a.backUp()
	a.client.await(50)
	out := restartsOnce("volume", "restore", "shop", "--yes")
	e2e.Says(a.t, out, "Volume "+shopRows+" on "+a.holder.Name, "Volume "+shopFiles+" on "+a.spare.Name)
	for _, volume := range []string{shopRows, shopFiles} {
		require.Regexp(a.t, volume+` has lost \w+ of writes: from .* until `, out)
	}
	lost := a.client.check("the restore", a.rowsUntil(out))
	require.NotEmpty(a.t, lost)

	// All that the restore has dropped comes back, up to the last row before the tasks stopped.
	restartsOnce("volume", "undelete", "shop", "--yes")
	a.client.forget(a.client.check("the undelete", lost[len(lost)-1].at.Add(time.Nanosecond)))
}

func (a *application) awaitHealth() {
	a.t.Helper()
	require.True(a.t, e2e.Becomes(e2e.Awaited, func() bool { return a.command("doctor").Run() == nil }))
}
