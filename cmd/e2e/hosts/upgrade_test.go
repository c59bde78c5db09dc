package hosts

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"orch/cmd/e2e"
)

// TestUpgradeTakesOver: an upgrade replaces a process that was started by hand, also if an earlier run has already
// replaced the binary. Afterwards there is one orch, and a supervisor that restarts it.
func TestUpgradeTakesOver(t *testing.T) {
	set, o := bootstrapHosts(t, 1)
	host := set.Hosts[0]
	on := func(script string) string {
		t.Helper()
		out, err := e2e.On(t, host, "sh", "-c", script).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
		return strings.TrimSpace(string(out))
	}
	inventory := o.file("hosts.txt", host.Addr+"\n")
	o.run(0, "bootstrap", "-F", o.ssh, inventory)
	upgrade := func(binary string) {
		t.Helper()
		e2e.Says(t, o.run(0, "upgrade", "-F", o.ssh, "--binary-"+runtime.GOARCH, binary, inventory), "1 host changed")
		pid := on("cat /var/lib/orch/lock")
		if running := on(fmt.Sprintf("tail -c 8 /proc/%s/exe", pid)); running != filepath.Base(binary) {
			t.Errorf("process %s runs %q, want %s", pid, running, filepath.Base(binary))
		}
		parent := on(fmt.Sprintf(`tr '\0' ' ' </proc/$(awk '/^PPid/ {print $2}' /proc/%s/status)/cmdline`, pid))
		if !strings.Contains(parent, "orch-supervise run") {
			t.Errorf("it is kept by %q", parent)
		}
		e2e.Says(t, o.run(0, "node", "inspect", host.Name), "(process "+pid+", /usr/local/bin/orch")
		e2e.Says(t, o.run(0, "upgrade", "-F", o.ssh, "--binary-"+runtime.GOARCH, binary, inventory), "Nothing to do")
	}

	on(`/usr/local/bin/orch-supervise stop
		setsid /usr/local/bin/orch agent --dir /var/lib/orch </dev/null >/dev/null 2>&1 &
		until /usr/local/bin/orch host status --dir /var/lib/orch; do :; done`)
	upgrade(nextVersion(t, o.orch, o.dir, "upgrade1"))

	second := nextVersion(t, o.orch, o.dir, "upgrade2")
	f, err := os.Open(second)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	put := e2e.On(t, host, "sh", "-c", "cd /usr/local/bin && cat >new && chmod 755 new && mv new orch")
	put.Stdin = f
	if out, err := put.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	upgrade(second)
	o.run(0, "bootstrap", "-F", o.ssh, "--reset", "--yes", inventory)
}

// nextVersion returns the path of a copy of a program that differs from it: it ends with its name.
func nextVersion(t *testing.T, program, dir, name string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	e2e.CopyProgram(t, program, path)
	e2e.Must(t, e2e.Command(t, "sh", "-c", `printf '\n%s' "$0" >>"$1"`, name, path).Run())
	return path
}
