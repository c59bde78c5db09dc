package lsp

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/sourcegraph/jsonrpc2"

	"orch/internal/child"
	"orch/playbooks/eval"
)

func TestMain(m *testing.M) {
	child.Dispatch(child.Table{child.Check: eval.Program{}.CheckMain})
	os.Exit(m.Run())
}

// editor is a scripted client: it sends messages as written in a transcript and shows
// what the server sends.
type editor struct {
	t    *testing.T
	dir  string
	in   *io.PipeWriter
	done chan error
	id   int

	gate chan struct{} // the client reads a message once it can receive from this

	mu  sync.Mutex
	got []string
}

func newEditor(t *testing.T) *editor {
	in, send := io.Pipe()
	receive, out := io.Pipe()
	e := &editor{t: t, dir: t.TempDir(), in: send, done: make(chan error, 1), gate: make(chan struct{})}
	close(e.gate)
	server := Server{Check: eval.Sandbox{}.Check, LibraryDir: filepath.Join(e.dir, "library"), Log: os.Stderr}
	go func() {
		e.done <- server.Run(t.Context(), in, out)
		out.Close()
		in.Close()
	}()
	go func() {
		r := bufio.NewReader(receive)
		for {
			var m json.RawMessage
			if err := (jsonrpc2.VSCodeObjectCodec{}).ReadObject(r, &m); err != nil {
				return
			}
			e.mu.Lock()
			e.got = append(e.got, strings.ReplaceAll(string(m), e.dir, "DIR"))
			gate := e.gate
			e.mu.Unlock()
			<-gate
		}
	}()
	return e
}

// send sends a message; the server gets it as a whole.
func (e *editor) send(method, params string, notify bool) {
	m := map[string]any{"jsonrpc": "2.0", "method": method}
	if params != "" {
		m["params"] = json.RawMessage(strings.ReplaceAll(params, "DIR", e.dir))
	}
	if !notify {
		e.id++
		m["id"] = e.id
	}
	var b bytes.Buffer
	if err := (jsonrpc2.VSCodeObjectCodec{}).WriteObject(&b, m); err != nil {
		e.t.Fatal(err)
	}
	if _, err := e.in.Write(b.Bytes()); err != nil && !errors.Is(err, io.ErrClosedPipe) {
		e.t.Fatal(err)
	}
}

// received returns what the server has sent since the last call. Of completions, only
// the first labels are shown.
func (e *editor) received() string {
	synctest.Wait()
	e.mu.Lock()
	defer e.mu.Unlock()
	var b strings.Builder
	for _, m := range e.got {
		b.WriteString(shorten(m) + "\n")
	}
	e.got = nil
	return b.String()
}

func shorten(message string) string {
	var m struct {
		ID     int
		Result []struct{ Label string }
	}
	if json.Unmarshal([]byte(message), &m) != nil || len(m.Result) == 0 || m.Result[0].Label == "" {
		return strings.TrimSuffix(strings.Replace(message, `,"jsonrpc":"2.0"`, "", 1), "\n")
	}
	var labels []string
	for _, r := range m.Result[:min(5, len(m.Result))] {
		labels = append(labels, r.Label)
	}
	return fmt.Sprintf("%d: %s ...", m.ID, strings.Join(labels, " "))
}

// TestTranscripts plays testdata. Each command sends a message and shows the answers;
// time passes only with wait.
func TestTranscripts(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal(err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e := newEditor(t)
				datadriven.RunTest(t, file, func(t *testing.T, d *datadriven.TestData) string { return e.play(d) })
				e.in.Close()
				synctest.Wait()
			})
		})
	}
}

func (e *editor) play(d *datadriven.TestData) string {
	arg := ""
	if len(d.CmdArgs) > 0 {
		arg = d.CmdArgs[0].Key
	}
	switch d.Cmd {
	case "request", "notify":
		e.send(arg, d.Input, d.Cmd == "notify")
	case "stall": // the client receives one more message, and then none until resume
		e.mu.Lock()
		e.gate = make(chan struct{})
		e.mu.Unlock()
	case "resume":
		close(e.gate)
	case "file":
		if err := os.WriteFile(filepath.Join(e.dir, arg), []byte(d.Input), 0o600); err != nil {
			e.t.Fatal(err)
		}
	case "open":
		text, _ := json.Marshal(d.Input) // text always has a JSON form
		const params = `{"textDocument": {"uri": "file://DIR/%s", "version": 1, "languageId": "starlark", "text": %s}}`
		e.send("textDocument/didOpen", fmt.Sprintf(params, arg, text), true)
	case "wait":
		time.Sleep(time.Second)
	case "ended":
		return fmt.Sprintln(<-e.done)
	default:
		e.t.Fatalf("%s: unknown command %q", d.Pos, d.Cmd)
	}
	return e.received()
}
