package cluster

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"orch/cmd/e2e"
)

// The leader is killed during logs -f and cp. No line is lost or repeated, not even of the task on its own host.
func TestLogsAndCopyDuringAFailover(t *testing.T) {
	f := newFleet(t)
	f.three()
	lead := f.leader("n1")
	at, path := f.other(lead), filepath.Join(f.dir, "s.star")
	e2e.Must(t, os.WriteFile(path, []byte(`stack("s", services = [service("a", mode = "global", stop_grace = "1s",
    command = ["sh", "-c", "truncate -s 32M big; while [ -e big ]; do echo $$ $((i += 1)); sleep 0.2; done"],
    update = rollout(monitor = "0s"))])`), 0o644))
	f.on(at, "run", path)
	start := func(args ...string) (*e2e.Cmd, *bufio.Reader) {
		cmd := f.command(at, args...)
		out, err := cmd.StdoutPipe()
		e2e.Must(t, err)
		e2e.Must(t, cmd.Start())
		t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
		return cmd, bufio.NewReader(out)
	}
	_, lines := start("logs", "-f", "--no-prefix", "s")
	last := map[int]int{} // by pid
	follow := func(until int) {
		for done := map[int]bool{}; len(done) < 3; {
			var pid, n int
			_, err := fmt.Fscanln(lines, &pid, &n)
			if last[pid]++; err != nil || n != last[pid] {
				t.Fatalf("line %d of %d, want %v: %v", n, pid, last, err)
			}
			if n >= until {
				done[pid] = true
			}
		}
	}
	follow(1)
	dir := strings.TrimSpace(f.on(at, "exec", "s/a."+at, "pwd"))
	cp, archive := start("cp", "s/a."+at+":"+dir+"/big", "-")
	_, err := archive.Peek(1)
	e2e.Must(t, err)
	f.kill(lead)
	f.eventually("another engine leads", func() bool { return f.leader(at) != lead })
	if n, err := io.Copy(io.Discard, archive); n < 32<<20 || err != nil {
		t.Errorf("copied %d bytes: %v", n, err)
	}
	e2e.Must(t, cp.Wait())
	now := 0
	f.eventually("the newest line", func() bool {
		out, _ := f.try(at, "logs", "-n", "1", "--no-prefix", "s/a."+at)
		_, err := fmt.Sscan(out, new(int), &now)
		return err == nil
	})
	f.start(lead)
	follow(now + 15)
	f.doctor(at).Healed()
}
