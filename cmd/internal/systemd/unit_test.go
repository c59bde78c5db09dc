package systemd

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"orch/internal/testneed"
)

func TestUnit(t *testing.T) {
	unit := Unit("/bin/sh", "/var/lib/orch")
	for _, want := range []string{"KillMode=process", "Delegate=yes", "Restart=always", "User=root"} {
		if !strings.Contains(unit, "\n"+want+"\n") {
			t.Errorf("%s is missing", want)
		}
	}
	_, err := exec.LookPath("systemd-analyze")
	testneed.Machine(t, "the program systemd-analyze", err == nil)
	file := filepath.Join(t.TempDir(), Name)
	if err := os.WriteFile(file, []byte(unit), 0o644); err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command("systemd-analyze", "verify", "--man=no", file).CombinedOutput()
	if err != nil || strings.Contains(string(out), "orch.service:") {
		t.Errorf("%v: %s", err, out)
	}
}

func TestCheckInstall(t *testing.T) {
	const dir = "/var/lib/orch"
	const released = "# Written by orch bootstrap, which overwrites changes.\n[Service]\n" +
		"ExecStart=/usr/local/bin/orch agent --dir /var/lib/orch\n"
	with := func(unit string, inUse bool) host {
		return host{booted: true, root: true, unit: unit, unitInUse: inUse}
	}
	for name, c := range map[string]struct {
		host      host
		dir, want string
	}{
		"a fresh host":         {with("", false), dir, "<nil>"},
		"its own unit":         {with(Unit("/usr/bin/orch", dir), true), dir, "<nil>"},
		"an older unit":        {with(released, true), dir, "<nil>"},
		"a node that has left": {with(released, false), "/srv/orch", "<nil>"},
		"a second node":        {with(released, true), "/srv/orch", "already runs another node"},
		"the user's unit":      {with("ExecStart=/bin/orch agent --dir "+dir, false), dir, "not written by"},
		"no systemd":           {host{root: true}, dir, "doesn't run systemd"},
		"not root":             {host{booted: true}, dir, "only root"},
		"a temporary folder":   {with("", false), "/tmp/x/home", "is temporary"},
		"a similar folder":     {with("", false), "/runs/orch", "<nil>"},
		"a specifier":          {with("", false), "/srv/%h", "want an absolute path"},
	} {
		if got := fmt.Sprint(c.host.checkInstall(c.dir)); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestEnvironment(t *testing.T) {
	_, got, _ := strings.Cut(environment([]string{
		"https_proxy=http://a:p$\"\\`@proxy", "ORCH_JOIN_TOKEN=secret", "HOME=/home/a", "DOCKER_HOST=unix:///d.sock",
	}), "\n")
	if want := "DOCKER_HOST=\"unix:///d.sock\"\nhttps_proxy=\"http://a:p\\$\\\"\\\\\\`@proxy\"\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
