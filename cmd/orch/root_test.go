package main

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func helpOf(t *testing.T, args ...string) string {
	var out strings.Builder
	root := newRoot()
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
		assert.Equal(t, want, strings.Contains(abortMessage(newRoot(), args), "orch down"), line)
	}
}
