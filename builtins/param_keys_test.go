package builtins

import (
	"strings"
	"testing"

	"go.starlark.net/starlark"
	"go.starlark.net/syntax"
)

func TestInvalidValueInDefaultDictIsReported(t *testing.T) {
	run := &Run{Root: "main.star"}
	thread := &starlark.Thread{}
	run.Attach(thread)
	const playbook = `sizes = param("sizes", default = {"web": "many"}, of = "int")`
	_, err := starlark.ExecFileOptions(&syntax.FileOptions{}, thread, run.Root, playbook, Predeclared())
	if err != nil {
		t.Fatal(err)
	}
	if len(run.Problems) != 1 || !strings.Contains(run.Problems[0].Message, `key "web": want an int`) {
		t.Errorf("got the problems %v", run.Problems)
	}
}
