package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"orch/internal/testneed"
)

const example = `
-- go.mod --
module example
-- .gitignore --
*.log
-- Makefile --
test:
	@echo 'ran $(PART) [$(RUN)] [$(RACE)]'; [ -z "$(RACE)" ]
-- net/a.go --
package net
-- disk/a.go --
package disk
import _ "example/disk/block"
-- disk/block/a.go --
package block
-- disk/cache/a.go --
package cache
-- backup/a_test.go --
package backup
import _ "example/disk"
-- hosts/main_test.go --
//orch:covers harness/*.go
package hosts
func TestMain() {}
-- hosts/net_test.go --
package hosts
import _ "example/disk"
//orch:covers net
func TestNet() {}
func TestNAT() {}
-- hosts/page_test.go --
package hosts
//orch:covers docs/*.md
//orch:covers web
func TestPage() {}
`

var outsideCI, racy = []string{"./hosts", "./backup"}, []string{"./net", "./disk/cache"}

// enterCheckout makes the working directory a repository with the example, on a new branch off main.
func enterCheckout(t *testing.T) {
	testneed.Programs(t, "git", "make")
	t.Chdir(t.TempDir())
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	require.NoError(t, txtar.Write(txtar.Parse([]byte(example)), "."))
	shell(t, `git init -b main && git config user.name test && git config user.email test@example.com
		git add . && git commit -m first && git switch -c topic`)
}

func shell(t *testing.T, script string) {
	t.Helper()
	out, err := exec.Command("sh", "-ec", script).CombinedOutput()
	require.NoError(t, err, "%s\n%s", script, out)
}

func TestChangesChooseTheirTests(t *testing.T) {
	enterCheckout(t)
	suites, err := loadSuites(outsideCI)
	require.NoError(t, err)
	const network = `make test PART=./hosts RUN='^(TestNet|TestNAT)\b'`
	for changes, want := range map[string]string{
		"net/deep/a.txt":             network,
		"net/a.go":                   network + " make test PART=./net RACE=1",
		"hosts/net_test.go":          network,
		"net/a_test.go":              "make test PART=./net RACE=1",
		"net/DESIGN.md":              "",
		"network/a.go":               "",
		"docs/deep/a.md":             "",
		"docs/a.md net/a.txt":        `make test PART=./hosts RUN='^(TestNet|TestNAT|TestPage)\b'`,
		"web/a.js":                   `make test PART=./hosts RUN='^(TestPage)\b'`,
		"harness/a.go web/a.js":      "make test PART=./hosts",
		"disk/block/a.go":            "make test PART=./backup",
		"disk/cache/a.go":            "make test PART=./disk/cache RACE=1",
		"backup/testdata/deep/a.txt": "make test PART=./backup",
	} {
		calls := choose(suites, []string{"net", "disk/cache"}, strings.Fields(changes))
		assert.Equal(t, "["+want+"]", fmt.Sprint(calls), changes)
	}
}

func TestChangesSince(t *testing.T) {
	for script, want := range map[string]string{
		"true":               "[]",
		"echo two >net/a.go": "[net/a.go]",
		"echo two >net/a.go; git commit -am second": "[net/a.go]",
		"rm net/a.go":              "[net/a.go]",
		"touch 'net/ä b.go'":       "[net/ä b.go]",
		"touch net/a.log":          "[]",
		"git mv net/a.go net/b.go": "[net/a.go net/b.go]",
		"git switch main; echo two >net/a.go; git commit -am second; git switch topic": "[]",
	} {
		enterCheckout(t)
		shell(t, script)
		changes, err := changesSince("main")
		require.NoError(t, err)
		assert.Equal(t, want, fmt.Sprint(changes), script)
	}
}

func TestAllCallsRunEvenIfOneFails(t *testing.T) {
	enterCheckout(t)
	t.Setenv("RUN", "Other")
	shell(t, "echo >>net/a.go; touch net/b.txt; echo >>disk/a.go")
	var out strings.Builder
	calls, err := plan(&out, "main", outsideCI, racy)
	require.NoError(t, err)
	require.Len(t, calls, 3)
	calls[0], calls[2] = calls[2], calls[0] // the one that fails comes first
	require.ErrorIs(t, runAll(&out, calls), errFailed)
	for _, want := range []string{
		"You changed net/a.go and 1 more.", `ran ./hosts [^(TestNet|TestNAT)`, "ran ./backup [] []",
		"make test PART=./net RACE=1 FAILED", "make test PART=./backup passed",
	} {
		assert.Contains(t, out.String(), want)
	}
}

func TestBadInput(t *testing.T) {
	enterCheckout(t)
	for _, base := range []string{"mian", "--all"} {
		_, err := plan(io.Discard, base, outsideCI, racy)
		assert.ErrorContains(t, err, fmt.Sprintf("cannot compare with %q", base))
	}
	shell(t, "echo func >>hosts/net_test.go")
	_, err := plan(io.Discard, "main", outsideCI, racy)
	assert.ErrorContains(t, err, "hosts/net_test.go:")
}
