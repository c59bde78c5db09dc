package language

import (
	"context"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sourcegraph/jsonrpc2"

	"orch/internal/child"
	"orch/playbooks/eval"
)

func TestMain(m *testing.M) {
	child.Dispatch(child.Table{child.Check: eval.Program{}.CheckMain})
	os.Exit(m.Run())
}

type stream struct {
	io.Reader
	io.WriteCloser
}

// TestEndlessLoopInEditor edits a playbook that never ends, and then corrects it.
func TestEndlessLoopInEditor(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	in, send := io.Pipe()
	receive, out := io.Pipe()
	cmd := lspCommand()
	cmd.SetArgs(nil)
	cmd.SetIn(in)
	cmd.SetOut(out)
	ended := make(chan error, 1)
	go func() { ended <- cmd.ExecuteContext(t.Context()) }()

	published := make(chan string, 100)
	editor := jsonrpc2.NewConn(t.Context(),
		jsonrpc2.NewBufferedStream(stream{receive, send}, jsonrpc2.VSCodeObjectCodec{}),
		jsonrpc2.HandlerWithError(func(_ context.Context, _ *jsonrpc2.Conn, r *jsonrpc2.Request) (any, error) {
			published <- string(*r.Params)
			return nil, nil
		}))
	call := func(method string, params any) string {
		t.Helper()
		var result json.RawMessage
		if err := editor.Call(t.Context(), method, params, &result); err != nil {
			t.Fatal(method, err)
		}
		return string(result)
	}
	notify := func(method string, params any) {
		t.Helper()
		if err := editor.Notify(t.Context(), method, params); err != nil {
			t.Fatal(method, err)
		}
	}
	await := func(text string) {
		t.Helper()
		late := time.After(time.Minute)
		for {
			select {
			case p := <-published:
				if strings.Contains(p, text) {
					return
				}
			case <-late:
				t.Fatalf("no diagnostic has %q", text)
			}
		}
	}
	type object = map[string]any
	file := object{"uri": "file://" + filepath.Join(t.TempDir(), "web.star"), "version": 1,
		"text": "x = [len(\"a\" * 1000) for _ in range(1 << 40)]\ny = health.\n"}
	call("initialize", object{"capabilities": object{}})
	notify("textDocument/didOpen", object{"textDocument": file})
	await("not an identifier")
	second := object{"start": object{"line": 1, "character": 0}, "end": object{"line": 2, "character": 0}}
	notify("textDocument/didChange", object{
		"textDocument": file, "contentChanges": []any{object{"range": second, "text": ""}},
	})
	await(`"diagnostics":[]`) // it can be parsed, and is evaluated now
	if got := call("textDocument/hover", object{
		"textDocument": file, "position": object{"line": 0, "character": 6},
	}); !strings.Contains(got, "A builtin of Starlark") {
		t.Errorf("during an endless loop, the manual of len is %s", got)
	}
	notify("textDocument/didChange", object{
		"textDocument": file, "contentChanges": []any{object{"text": "x = servce(1)\n"}},
	})
	await(`did you mean \"service\"?`)
	call("shutdown", nil)
	notify("exit", nil)
	if err := <-ended; err != nil {
		t.Error(err)
	}
}
