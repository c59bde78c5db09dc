package main

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Each command is registered under its own name, and has the same help when it is built alone.
func TestCommandsAreBuiltAlone(t *testing.T) {
	for _, want := range newRoot().Commands() {
		got := newRoot(want.Name(), "--help").Commands()
		if len(got) != 1 || got[0].UsageString() != want.UsageString() {
			t.Errorf("orch %s builds %d commands, or another one: check its name in Commands", want.Name(), len(got))
		}
	}
}

func helpOf(t *testing.T, args ...string) string {
	var out strings.Builder
	root := newRoot(args...)
	root.SetOut(&out)
	root.SetArgs(append([]string{}, args...)) // nil would stand for os.Args
	require.NoError(t, root.Execute())
	return out.String()
}

// `orch --help` fits one screen, and `orch help all` has the rest.
func TestRootHelp(t *testing.T) {
	short, all := helpOf(t, "--help"), helpOf(t, "help", "all")
	assert.Equal(t, short, helpOf(t))
	assert.Equal(t, short, helpOf(t, "help"))
	assert.LessOrEqual(t, strings.Count(short, "\n"), 24)
	assert.NotRegexp(t, `(?m)^.{81}`, short)
	root := newRoot()
	root.InitDefaultHelpFlag()
	root.InitDefaultVersionFlag()
	root.LocalFlags().VisitAll(func(f *pflag.Flag) {
		assert.Contains(t, short, " --"+f.Name+" ")
		assert.Contains(t, all, " --"+f.Name+" ")
	})
	var names []string
	for _, c := range documented(root) {
		names = append(names, c.Name())
		assert.Contains(t, all, "\n  "+c.Name()+" ")
	}
	assert.Subset(t, names, commonCommands)
}

// Only `orch run` starts a cluster that Ctrl-C should have stopped.
func TestOnlyAnAbortedRunAdvisesDown(t *testing.T) {
	for line, want := range map[string]bool{"run a.star": true, "upgrade run": false, "job run a": false, "": false} {
		args := strings.Fields(line)
		assert.Equal(t, want, strings.Contains(abortMessage(newRoot(args...), args), "orch down"), line)
	}
}
