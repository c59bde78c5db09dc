package hosts

import (
	"bufio"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"orch/cmd/e2e"
)

// chat sends a line to a program and returns the next line of its output.
type chat struct {
	w    *world
	cmd  *e2e.Cmd
	to   io.WriteCloser
	from *bufio.Reader
}

func (w *world) chat(cmd *e2e.Cmd) *chat {
	w.Helper()
	to, err := cmd.StdinPipe()
	e2e.Must(w.T, err)
	from, err := cmd.StdoutPipe()
	e2e.Must(w.T, err)
	cmd.Stderr = os.Stderr
	e2e.Must(w.T, cmd.Start())
	return &chat{w, cmd, to, bufio.NewReader(from)}
}

func (c *chat) says(text, want string) {
	c.w.Helper()
	_, err := io.WriteString(c.to, text+"\n")
	e2e.Must(c.w.T, err)
	if got, err := c.from.ReadString('\n'); strings.TrimSpace(got) != want {
		c.w.Errorf("said %q, heard %q, %v", text, got, err)
	}
}

// requests sends a request over one connection to 127.0.0.1:$1 for each line that it reads, and prints the response's
// status.
const requests = `exec 3<>/dev/tcp/127.0.0.1/$1
while read -r _; do
	printf 'GET / HTTP/1.1\r\nHost: x\r\n\r\n' >&3
	read -r status <&3; echo "$status"
	while read -r line <&3 && [ "$line" != $'\r' ]; do :; done
	read -r _ <&3; read -r _ <&3
done`

// entered runs a command in a task, and has a connection to another, while the leader is lost. The operator's engine,
// the leader and the task are on hosts of their own.
func (w *world) entered() {
	w.Deploy("inside", `mode = "global", ports = []`)
	lead, rest := w.Leader()
	from, node := rest[0], rest[1]
	path := filepath.Join(w.Dir, "shell.star")
	e2e.Must(w.T, os.WriteFile(path, []byte(`stack("shell", services = [service("a", mode = "global",
    runtime = "process",
    command = ["sleep", "100000"], stop_grace = "1s", update = rollout(monitor = "0s"))])
`), 0o644))
	w.Orch(from, "run", path)

	shell := w.chat(w.Command(from, "exec", "-i", "shell/a."+node.Name, "cat"))
	shell.says("before", "before")
	forward := w.Command(from, "port-forward", "inside/web."+node.Name, "18888:8888")
	e2e.Must(w.T, forward.Start())
	w.Eventually("the port is forwarded", func() bool {
		_, ok := w.get(from, "http://127.0.0.1:18888/")
		return ok
	})
	connection := w.chat(e2e.On(w.T, from, "bash", "-c", requests, "bash", "18888"))
	connection.says("", "HTTP/1.1 200 OK")

	w.Kill(lead)
	shell.says("while there is no leader", "while there is no leader")
	connection.says("", "HTTP/1.1 200 OK")
	if out := w.Orch(from, "exec", "shell/a."+node.Name, "echo", "new"); out != "new\n" {
		w.Errorf("a new command printed %q", out)
	}
	if _, ok := w.getWithin(e2e.Awaited, from, "http://127.0.0.1:18888/"); !ok {
		w.Error("no new connection")
	}
	shell.says("after", "after")
	connection.says("", "HTTP/1.1 200 OK")
	for _, c := range []*chat{shell, connection} {
		e2e.Must(w.T, c.to.Close())
		e2e.Must(w.T, c.cmd.Wait())
	}
	e2e.Must(w.T, syscall.Kill(-forward.Process.Pid, syscall.SIGINT)) // nsenter waits for orch in the same group
	_ = forward.Wait()                                                // and the signal ends it, too
	w.Start(lead)
	w.Whole()
	w.Remove("inside")
	w.Orch(from, "stack", "rm", "shell")
}
