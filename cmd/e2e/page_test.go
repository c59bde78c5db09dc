package e2e

import (
	"reflect"
	"regexp"
	"strings"
	"testing"
)

func fenced(page string) string { return strings.ReplaceAll(page, "~~~", "```") }

func TestSteps(t *testing.T) {
	got, err := Steps(fenced(`Text.
~~~python title="a.star"
x = 1
~~~
~~~sh
ignored
~~~
~~~diff title="a.star"
 x = 1
+y = 2
~~~
~~~console exit="1"
$ echo \
    a
a
$ false
~~~
`))
	want := []Step{
		{Line: 3, File: "a.star", New: "x = 1\n"},
		{Line: 9, File: "a.star", Old: "x = 1\n", New: "x = 1\ny = 2\n"},
		{Line: 13, Command: "echo \\\n    a", Output: []string{"a"}},
		{Line: 16, Command: "false", Code: 1},
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("got %+v, %v", got, err)
	}
	if text, err := want[1].Edit("w = 0\nx = 1\n"); err != nil || text != "w = 0\nx = 1\ny = 2\n" {
		t.Errorf("edited: %q, %v", text, err)
	}
	if _, err := want[1].Edit("x = 2\n"); err == nil {
		t.Error("an edit applies to a file without its lines")
	}
	for _, bad := range []string{
		"~~~console\n$ true\n", "~~~console\ntrue\n~~~", "~~~console exit=\"x\"\n$ true\n~~~",
		"~~~diff title=\"a\"\n+x\n~~~",
	} {
		if _, err := Steps(fenced(bad)); err == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
}

func TestCheckOutput(t *testing.T) {
	step := Step{Output: []string{"web  ready  4s", "...", "db ... n1"}}
	for output, ok := range map[string]bool{
		"TASK\nweb ready 12s\nother\ndb runs on n1\n": true,
		"db runs on n1\nweb ready 12s\n":              false,
		"web not ready 12s\ndb runs on n1\n":          false,
		"web ready 12s\ndb runs on n12\n":             false,
	} {
		if err := step.Check(output, regexp.MustCompile(`\d+s`)); (err == nil) != ok {
			t.Errorf("%q: %v", output, err)
		}
	}
}
