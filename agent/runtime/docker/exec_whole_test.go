package docker_test

import (
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"orch/agent/runtime/runtimetest"
	"orch/agent/task"
	"orch/agent/worker"
)

func TestWholeOutput(t *testing.T) {
	_, cluster, ref, secrets := daemon(t, "sh")
	runtimetest.RunWhole(t, runtimetest.Fixture{
		Cluster: cluster, Image: ref, Prog: "/prog",
		New: func(t *testing.T) worker.Runtime { return open(t, cluster, secrets) },
	})
}

// A command that runs has the exit code null (ContainerExecInspect in daemon/inspect.go), which the client reads as 0.
// And to the client, a connection that ends within a frame is the end of the output (StdCopy in pkg/stdcopy).
func TestAConnectionThatEndsIsNoSuccess(t *testing.T) {
	for name, c := range map[string]struct {
		state string
		whole bool
	}{
		"the command still runs":    {`{"Running": true, "ExitCode": null, "Pid": 7}`, false},
		"the command has ended too": {`{"Running": false, "ExitCode": 0, "Pid": 7}`, true},
	} {
		t.Run(name, func(t *testing.T) {
			handle := func(w http.ResponseWriter, r *http.Request) {
				switch path := r.URL.Path; {
				case strings.HasSuffix(path, "/exec"):
					_, _ = io.WriteString(w, `{"Id": "command"}`)
				case strings.HasSuffix(path, "/exec/command/start"):
					_, _ = io.Copy(io.Discard, r.Body)
					conn, _, err := http.NewResponseController(w).Hijack()
					if err != nil {
						t.Error(err)
						return
					}
					defer conn.Close()
					_, _ = io.WriteString(conn, "HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n"+
						"\x01\x00\x00\x00\x00\x00\x00\x08half")
				case strings.HasSuffix(path, "/exec/command/json"):
					_, _ = io.WriteString(w, c.state)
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
			exit, err := openAt(t, socket).Exec(t.Context(), "a/b.1#1", &task.Command{
				Argv: []string{"dump"}, Stdout: io.Discard, Stderr: io.Discard, Whole: c.whole,
			})
			if exit == 0 || !errors.Is(err, task.ErrCutShort) {
				t.Errorf("exit code %d, %v", exit, err)
			}
		})
	}
}
