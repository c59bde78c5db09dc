package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"orch/internal/testneed"

	"github.com/rogpeppe/go-internal/testscript"
)

// RunScripts runs testdata/script/*.txtar: what an operator types, and the expected output. Each script has a cluster
// of its own, on plain processes.
func RunScripts(t *testing.T) {
	testneed.Time(t)
	t.Parallel()
	testscript.Run(t, testscript.Params{
		Dir:                 "testdata/script",
		RequireExplicitExec: true,
		Setup: func(e *testscript.Env) error {
			home := filepath.Join(e.WorkDir, "home")
			e.Values[testKey{}] = e.T()
			e.Vars = append(e.Vars, NoDocker)
			e.Setenv("ORCH_HOME", home)
			e.Setenv("HOME", e.WorkDir)
			e.Setenv("PATH", filepath.Dir(Orch())+string(filepath.ListSeparator)+os.Getenv("PATH"))
			e.Defer(func() { // also after a failure
				log, _ := os.ReadFile(filepath.Join(home, "engine.log")) // not every script starts a daemon
				if _, crash, ok := strings.Cut(string(log), "panic: "); ok {
					defer e.T().Fatal("the daemon has crashed: ", crash[:min(len(crash), 4000)])
				}
				down := exec.Command(Orch(), "down")
				down.Env = append(os.Environ(), "ORCH_HOME="+home, NoDocker)
				_ = down.Run() // usually nothing runs anymore
			})
			return nil
		},
		Condition: func(name string) (bool, error) {
			switch name {
			case "account": // .ci/unprivileged runs as a user id that has no account
				return exec.Command("id", "-un").Run() == nil, nil
			case "root":
				return os.Geteuid() == 0, nil
			}
			return false, fmt.Errorf("unknown condition %q", name)
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"needs":      needs,
			"exits":      exits,
			"eventually": eventually,
			"tasks":      tasks,
			"secretfree": secretFree,
			"taken":      taken,
			"unused":     unused,
			"connects":   connects,
			"answers":    answers,
			"receives":   receives,
			"serves":     serves,
		},
	})
}

// testKey is the key of a script's test among its values.
type testKey struct{}

// needs PROGRAM... skips the script if a program is missing.
func needs(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) == 0 {
		ts.Fatalf("usage: needs PROGRAM...")
	}
	testneed.Programs(ts.Value(testKey{}).(testing.TB), args...)
}

// exits CODE PROGRAM ARG... runs a program that must end with this exit code.
func exits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits CODE PROGRAM ARG...")
	}
	err := ts.Exec(args[1], args[2:]...)
	code := "0"
	if exit, ok := err.(*exec.ExitError); ok {
		code = fmt.Sprint(exit.ExitCode())
	} else if err != nil {
		ts.Fatalf("%v", err)
	}
	if code != args[0] {
		ts.Fatalf("exit code %s, want %s", code, args[0])
	}
}

// eventually TEXT PROGRAM ARG... runs a program until its output contains the text; with !, until it doesn't.
func eventually(ts *testscript.TestScript, neg bool, args []string) {
	if len(args) < 2 {
		ts.Fatalf("usage: [!] eventually TEXT PROGRAM ARG...")
	}
	path := args[1]
	if path == "orch" {
		path = Orch()
	}
	var out []byte
	if !Becomes(Awaited, func() bool {
		cmd := exec.Command(path, args[2:]...)
		cmd.Dir, cmd.Env = ts.Getenv("WORK"), []string{
			"ORCH_HOME=" + ts.Getenv("ORCH_HOME"), "PATH=" + ts.Getenv("PATH"), "HOME=" + ts.Getenv("HOME"),
			NoDocker,
		}
		out, _ = cmd.CombinedOutput() // only what it prints counts
		return strings.Contains(string(out), args[0]) != neg
	}) {
		ts.Fatalf("never came to pass; the last output was:\n%s", out)
	}
}

// tasks WORD COUNT counts the processes that have WORD among their arguments and run in the cluster's folder.
func tasks(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: tasks WORD COUNT")
	}
	count := 0
	for _, pid := range Processes(args[0]) {
		if dir, err := os.Readlink("/proc/" + pid + "/cwd"); err == nil &&
			strings.HasPrefix(dir, ts.Getenv("ORCH_HOME")) {
			count++
		}
	}
	if got := fmt.Sprint(count); got != args[1] {
		ts.Fatalf("%s processes have %q among their arguments, want %s", got, args[0], args[1])
	}
}

// secretfree TEXT searches all files of the cluster for a text that must not be there.
func secretFree(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: secretfree TEXT")
	}
	files := 0
	err := filepath.WalkDir(ts.Getenv("ORCH_HOME"), func(path string, e os.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		files++
		b, err := os.ReadFile(path)
		if strings.Contains(string(b), args[0]) {
			ts.Fatalf("%s holds the text", path)
		}
		return err
	})
	ts.Check(err)
	if files < 4 {
		ts.Fatalf("only %d files", files)
	}
}
