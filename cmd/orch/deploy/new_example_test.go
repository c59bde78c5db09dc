package deploy

import (
	"io"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"orch/playbooks"
	"orch/playbooks/eval"
	"orch/playbooks/playtest"
)

// Each example has all that it needs: in an empty folder, it evaluates and its tests pass.
func TestExamplesWorkAlone(t *testing.T) {
	inRepository, err := filepath.Glob("../../../playbooks/examples/*_test.star")
	require.NoError(t, err)
	require.Len(t, playbooks.Examples(), len(inRepository)+1, "tick and the folder of examples")
	for _, e := range playbooks.Examples() {
		t.Run(e.Name, func(t *testing.T) {
			dir := t.TempDir()
			cmd := newCommand()
			cmd.SetOut(io.Discard)
			cmd.SetArgs([]string{"--example", e.Name, dir})
			require.NoError(t, cmd.Execute())
			_, err := eval.Eval(t.Context(), eval.Options{Path: filepath.Join(dir, e.Name+".star"), MaxTime: time.Hour})
			require.NoError(t, err)
			ran := 0
			options := playtest.Options{MaxTime: time.Hour}
			err = playtest.Run(t.Context(), []string{dir}, options, func(r playtest.Result) {
				ran++
				assert.NoError(t, r.Err, r.Test)
			})
			require.NoError(t, err)
			assert.Positive(t, ran)
			for _, f := range e.Files {
				assert.NotContains(t, f.Text, "playbooks/", "%s names a path of the repository", f.Name)
			}
			assert.LessOrEqual(t, len(e.Summary), 66, "`orch new --list` fits 80 columns")
		})
	}
}
