package together

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/rogpeppe/go-internal/txtar"
	"github.com/stretchr/testify/require"

	"orch/cmd/orch/language"
	"orch/internal/testneed"
)

// replacedCommand matches the commands that testscript implements for processes. It doesn't let a test override them,
// so the copy of a script that runs has "in-process-" before their names.
var replacedCommand = regexp.MustCompile(`(?m)^(! )?(?:exec (orch)|(env|stdin|ttyin|wait))\b`)

// TestScript runs testdata/script/*.txtar: what an operator types, and the expected output. They are written like the
// scripts of cmd/e2e/cli, but orch runs in this process, against a simulated cluster with the one node n1. Tasks run no
// programs: they are ready at once, and jobs succeed, unless the script gives them another fate.
//
// Commands use the working directory and the environment of the process, so the scripts run one after the other.
func TestScript(t *testing.T) {
	evaluateWithoutChildren(t)
	files, err := filepath.Glob("testdata/script/*.txtar")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txtar"), func(t *testing.T) {
			archive, err := txtar.ParseFile(file)
			require.NoError(t, err)
			archive.Comment = replacedCommand.ReplaceAll(archive.Comment, []byte("${1}in-process-$2$3"))
			dir := t.TempDir()
			rewritten := filepath.Join(dir, filepath.Base(file))
			require.NoError(t, os.WriteFile(rewritten, txtar.Format(archive), 0o600))
			t.Chdir(dir)
			redirectStderr(t, filepath.Join(dir, "stderr"))
			synctest.Test(t, func(t *testing.T) { runScript(t, rewritten) })
		})
	}
}

// evaluateWithoutChildren makes commands evaluate their playbooks in this process, until a test ends.
func evaluateWithoutChildren(t *testing.T) {
	runChild := language.RunChild
	language.InChild, language.RunChild = true, evaluateInProcess
	t.Cleanup(func() { language.InChild, language.RunChild = false, runChild })
}

func runScript(t *testing.T, file string) {
	s := newShell()
	testscript.RunT(inBubble{t}, testscript.Params{
		Files: []string{file},
		Setup: func(e *testscript.Env) error {
			e.Setenv("HOME", e.WorkDir)
			e.Setenv("ORCH_HOME", filepath.Join(e.WorkDir, "home"))
			e.Setenv("NEWLINE", "\n") // a script can't write one
			before := os.Environ()
			setEnvironment(e.Vars)
			e.Defer(func() { setEnvironment(before) })
			e.Defer(s.close)
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"in-process-orch":  s.orch,
			"in-process-env":   env,
			"in-process-stdin": s.setStdin,
			"in-process-ttyin": s.setTerminal,
			"in-process-wait":  s.wait,
			"exits":            s.exits,
			"eventually":       s.eventually,
			"fate":             s.setFate,
			"needs":            func(_ *testscript.TestScript, _ bool, args []string) { testneed.Programs(t, args...) },
		},
	})
	require.NoError(t, s.fault)
}

// inBubble is a testscript.T that starts no parallel subtests, which a bubble of synctest forbids.
type inBubble struct{ *testing.T }

func (t inBubble) Run(_ string, f func(testscript.T)) { f(t) }
func (inBubble) Parallel()                            {}
func (inBubble) Verbose() bool                        { return testing.Verbose() }

// redirectStderr collects in a file what commands write to os.Stderr instead of their own writer.
func redirectStderr(t *testing.T, path string) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	require.NoError(t, err)
	before := os.Stderr
	os.Stderr = file
	t.Cleanup(func() {
		os.Stderr = before
		file.Close()
	})
}

// setEnvironment replaces the whole environment, so that no variable of the developer's shell reaches a script.
func setEnvironment(variables []string) {
	os.Clearenv()
	for _, variable := range variables {
		name, value, _ := strings.Cut(variable, "=")
		_ = os.Setenv(name, value) // the names come from an environment
	}
}

// env NAME=VALUE... sets variables for the script, and for orch.
func env(ts *testscript.TestScript, _ bool, args []string) {
	for _, arg := range args {
		name, value, _ := strings.Cut(arg, "=")
		ts.Setenv(name, value)
		ts.Check(os.Setenv(name, value))
	}
}
