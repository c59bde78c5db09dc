package docker_test

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/docker/docker/api/types/container"

	"orch/agent/task"
)

// dockerd takes over the connection before it starts a command (postContainerExecStart), and marks the command as
// running before it has a process (ContainerExecStart in daemon/exec.go).
func TestASignalWaitsForTheProcessOfItsCommand(t *testing.T) {
	states := []container.ExecInspect{{}, {Running: true}, {Running: true, Pid: 1 << 30, ContainerID: "c"}}
	var inspected, created atomic.Int32
	signaled, done := make(chan struct{}), make(chan struct{})
	handle := func(w http.ResponseWriter, r *http.Request) {
		switch path := r.URL.Path; {
		case strings.HasSuffix(path, "/exec") && created.Add(1) == 1:
			_, _ = io.WriteString(w, `{"Id": "command"}`)
		case strings.HasSuffix(path, "/exec"): // the script that sends the signal, as the process isn't visible here
			close(signaled)
			http.NotFound(w, r)
		case strings.HasSuffix(path, "/exec/command/start"):
			conn, _, err := http.NewResponseController(w).Hijack()
			if err != nil {
				t.Error(err)
				return
			}
			defer conn.Close()
			_, _ = io.WriteString(conn, "HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n")
			<-done
		case strings.HasSuffix(path, "/exec/command/json"):
			_ = json.NewEncoder(w).Encode(states[min(int(inspected.Add(1)), len(states))-1])
		case path == "/_ping":
			w.Header().Set("Api-Version", "1.41")
		default:
			http.NotFound(w, r)
		}
	}
	socket := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	daemon := &httptest.Server{Listener: l, Config: &http.Server{Handler: http.HandlerFunc(handle)}}
	daemon.Start()
	defer daemon.Close()
	rt, signals := openAt(t, socket), make(chan task.Signal, 1)
	signals <- 15
	ctx, cancel := context.WithCancel(t.Context())
	defer func() { cancel(); <-done }()
	var ended error
	go func() {
		defer close(done)
		_, ended = rt.Exec(ctx, "a/b.1#1", &task.Command{
			Argv: []string{"wait"}, Stdout: io.Discard, Stderr: io.Discard, Signals: signals,
		})
	}()
	select {
	case <-signaled:
	case <-done:
		t.Fatalf("the command has ended: %v", ended)
	}
	if n := int(inspected.Load()); n != len(states) {
		t.Errorf("the signal was sent after %d of %d states", n, len(states))
	}
}
