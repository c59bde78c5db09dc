package cluster

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
	"orch/internal/restic"
	"orch/internal/testneed"
)

// A host with another name restores the cluster from a copy of its target. One of two volumes has no backup.
func TestRestoreFromATarget(t *testing.T) {
	testneed.Programs(t, "restic")
	f := newFleet(t)
	path := func(name string) string { return filepath.Join(f.dir, name) }
	f.init("old")
	e2e.Must(t, os.Mkdir(path("target"), 0o700))
	f.on("old", "backup", "target", "add", "disk", path("target"), "--save-key", "disk.key")
	for stack, backup := range map[string]string{"shop": `backup("disk", consistency = "live")`, "cache": "False"} {
		e2e.Must(t, os.WriteFile(path("play.star"), []byte(`stack("`+stack+`", services = [service("db",
    command = ["sh", "-c", 'echo start >> "$ORCH_MOUNT_DATA/starts"; exec sleep `+f.word+`'], stop_grace = "0s",
    mounts = [mount(volume("data", backup = `+backup+`), "/tmp/orch-test-`+stack+`")],
    update = rollout(monitor = "0s"))])`), 0o600))
		f.on("old", "run", "play.star")
	}
	f.eventually("the database has written", func() bool {
		_, err := f.try("old", "exec", "shop/db", "sh", "-c", `test -s "$ORCH_MOUNT_DATA/starts"`)
		return err == nil
	})
	f.on("old", "backup", "run", "shop/data")
	f.on("old", "cluster", "leave", "--force", "--yes")
	e2e.Must(t, os.Rename(path("target"), path("copy")))

	address := f.host("n1")
	restore := func(from, key string, more ...string) []string {
		args := []string{"cluster", "restore", "--from", from, "--key", key, "--name", "n1", "--advertise", address}
		return append(args, more...)
	}
	e2e.Must(t, restic.KeyFile{Key: restic.NewKey()}.Write(path("wrong.key")))
	f.refused("n1", `is the key of target "disk", not of "nas"`, restore("nas", "disk.key")...)
	f.refused("n1", "folder doesn't exist", restore("disk", "disk.key")...)
	f.refused("n1", "the key doesn't open", restore(path("copy"), "wrong.key")...)
	f.refused("n1", "or before: the oldest is from", restore(path("copy"), "disk.key", "--at", "24h")...)

	for range 2 {
		out, err := f.try("n1", restore(path("copy"), "disk.key")...)
		require.EqualError(t, err, "exit status 1", out)
		require.Regexp(t, `shop/data +n1 +backup of `, out)
		e2e.Says(t, out, "Volume cache/data is not back: it has no backup", "All engines have new addresses")
		f.hasStarted(2)
	}
	e2e.Says(t, f.on("n1", "backup", "target", "ls"), path("copy"))
	f.doctor("n1").Finds("orch volume abandon cache/data")
}
