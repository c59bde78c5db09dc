package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"orch/internal/testneed"
)

const exampleParts = `
- {target: race, time: 3m, paths: ["**/*.go", "!e2e"], containing: Mutex}
- {target: hosts, run: [Net, NAT], time: 2m, paths: [net], note: It needs root.}
- {target: hosts, run: [Disk], time: 5m, paths: [disk]}
- {target: hosts, time: 9m, paths: [e2e/*.go]}
`

// enterCheckout makes the working directory a repository with exampleParts, on a new branch off main.
func enterCheckout(t *testing.T) {
	testneed.Programs(t, "git", "make")
	t.Chdir(t.TempDir())
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	t.Setenv("PARTS", exampleParts)
	shell(t, `git init -b main && git config user.name test && git config user.email test@example.com
		mkdir .ci net disk e2e
		echo "$PARTS" >.ci/parts.yaml
		echo '*.log' >.gitignore
		printf 'race:\n\t@echo "race ran [$(RUN)]"; false\nhosts:\n\t@echo "hosts ran [$(RUN)]"\n' >Makefile
		echo one >net/a.go && echo Mutex >lock.go
		git add . && git commit -m first && git switch -c topic`)
}

func shell(t *testing.T, script string) {
	t.Helper()
	if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestChangesChooseTheirParts(t *testing.T) {
	const network = "[make hosts RUN='Net|NAT']"
	for name, c := range map[string]struct{ script, want string }{
		"nothing":          {"", "[]"},
		"edited":           {"echo two >net/a.go", network},
		"committed":        {"echo two >net/a.go; git commit -am second", network},
		"deleted":          {"rm net/a.go", network},
		"untracked":        {"touch 'net/ä b.go'", network},
		"ignored":          {"touch net/a.log", "[]"},
		"design notes":     {"touch net/DESIGN.md", "[]"},
		"a similar folder": {"mkdir network; touch network/a.go", "[]"},
		"moved":            {"git mv net/a.go disk", "[make hosts RUN='Net|NAT|Disk']"},
		"a whole target":   {"touch net/b.go; echo Mutex >e2e/a.go", "[make hosts]"},
		"a new lock":       {"echo Mutex >b.go", "[make race]"},
		"a removed lock":   {"echo >lock.go", "[make race]"},
		"main has moved":   {"git switch main; echo two >net/a.go; git commit -am second; git switch topic", "[]"},
	} {
		t.Run(name, func(t *testing.T) {
			enterCheckout(t)
			shell(t, c.script)
			chosen, err := plan(io.Discard, "main")
			must(t, err)
			if got := fmt.Sprint(merge(chosen)); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}

func TestAllPartsRunEvenIfOneFails(t *testing.T) {
	enterCheckout(t)
	t.Setenv("RUN", "Other")
	shell(t, "echo Mutex >net/a.go; touch net/b.go disk/a.go")
	var out strings.Builder
	chosen, err := plan(&out, "main")
	must(t, err)
	if err := runAll(&out, merge(chosen)); !errors.Is(err, errFailed) {
		t.Errorf("got %v, want a failure", err)
	}
	for _, want := range []string{
		"2 min  make hosts RUN='Net|NAT'\n", "You changed net/a.go and 1 more. It needs root.", "10 min  in all",
		"race ran []", "hosts ran [Net|NAT|Disk]", "make race FAILED", "make hosts RUN='Net|NAT|Disk' passed",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing from:\n%s", want, &out)
		}
	}
}

func TestBadInput(t *testing.T) {
	enterCheckout(t)
	for _, c := range []struct{ base, parts, want string }{
		{"mian", exampleParts, `cannot compare with "mian"`},
		{"--all", exampleParts, `cannot compare with "--all"`},
		{"main", "", "lists no parts"},
		{"main", "-", "entry 1: it needs a target"},
		{"main", "- {target: a, paths: [a]}", "it needs a time"},
		{"main", "- {target: a, time: 1m}", "it needs paths"},
		{"main", "- {target: a, time: 1m, path: [a]}", "line 1: field path not found"},
		{"main", "- {target: a, time: 1m, paths: ['[']}", `invalid path "["`},
		{"main", "- {target: a, time: 1m, paths: [a], containing: '('}", "invalid containing"},
	} {
		must(t, os.WriteFile(partsFile, []byte(c.parts), 0o600))
		if _, err := plan(io.Discard, c.base); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s with %q: got %v, want %q", c.base, c.parts, err, c.want)
		}
	}
}
