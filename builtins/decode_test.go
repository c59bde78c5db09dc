package builtins

import (
	"strings"
	"testing"

	"go.starlark.net/starlark"
	"go.starlark.net/syntax"
)

func TestDecodeFuncs(t *testing.T) {
	for expression, want := range map[string]string{
		`yaml("a: [1, x]\nb: {c: null}")`: `{"a": [1, "x"], "b": {"c": None}}`,
		`yaml("a: 1\na: 2")`:              `yaml: line 2: mapping key "a" already defined`,
		`yaml(3)`:                         `yaml: text must be a string, not 3 (int)`,
		`toml("a = 1\n[b]\nc = 0.5")`:     `{"a": 1, "b": {"c": 0.5}}`,
		`toml("a = 1\nb")`:                `toml: line 2: `,
		`csv("host,port\nx,1\n")`:         `[{"host": "x", "port": "1"}]`,
		`csv("host,port\nx\n")`:           `csv: line 2: wrong number of fields`,
		`env_file("A=1\nB='x y'")`:        `{"A": "1", "B": "x y"}`,
		`json.decode("\ufeff[1]")`:        `[1]`,
		`json.decode("[", 2)`:             `2`,
		`json.decode("[\x00]\x00")`:       `json.decode: line 1: there are NUL bytes`,
		`env_file("A=1\nB")`:              `env_file: line 2: want NAME=VALUE`,
	} {
		run := &Run{}
		thread := &starlark.Thread{}
		run.Attach(thread)
		program := "x = " + expression
		globals, err := starlark.ExecFileOptions(&syntax.FileOptions{}, thread, "x.star", program, Predeclared())
		got := ""
		switch {
		case len(run.Problems) == 1:
			got = run.Problems[0].Message
		case len(run.Warnings) == 1:
			got = run.Warnings[0].Message
		case err != nil:
			got = err.Error()
		default:
			got = globals["x"].String()
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %s, want %s", expression, got, want)
		}
	}
}
