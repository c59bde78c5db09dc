package cli

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"orch/cmd/e2e"
	"orch/internal/testneed"

	"github.com/rogpeppe/go-internal/testscript"
)

// TestScript runs testdata/script/*.txtar: what an operator types, and the expected output. Each script has a cluster
// of its own, on plain processes.
func TestScript(t *testing.T) {
	testneed.Time(t)
	t.Parallel()
	testscript.Run(t, testscript.Params{
		Dir:                 "testdata/script",
		RequireExplicitExec: true,
		Setup: func(e *testscript.Env) error {
			home := filepath.Join(e.WorkDir, "home")
			e.Values[testKey{}] = e.T()
			e.Vars = append(e.Vars, e2e.NoDocker)
			e.Setenv("ORCH_HOME", home)
			e.Setenv("HOME", e.WorkDir)
			e.Setenv("PATH", filepath.Dir(e2e.Orch())+string(filepath.ListSeparator)+os.Getenv("PATH"))
			e.Defer(func() { // also after a failure
				log, _ := os.ReadFile(filepath.Join(home, "engine.log")) // not every script starts a daemon
				if _, crash, ok := strings.Cut(string(log), "panic: "); ok {
					defer e.T().Fatal("the daemon has crashed: ", crash[:min(len(crash), 4000)])
				}
				down := exec.Command(e2e.Orch(), "down")
				down.Env = append(os.Environ(), "ORCH_HOME="+home, e2e.NoDocker)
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
		path = e2e.Orch()
	}
	var out []byte
	if !e2e.Becomes(e2e.Awaited, func() bool {
		cmd := exec.Command(path, args[2:]...)
		cmd.Dir, cmd.Env = ts.Getenv("WORK"), []string{
			"ORCH_HOME=" + ts.Getenv("ORCH_HOME"), "PATH=" + ts.Getenv("PATH"), "HOME=" + ts.Getenv("HOME"),
			e2e.NoDocker,
		}
		out, _ = cmd.CombinedOutput() // only what it prints counts
		return strings.Contains(string(out), args[0]) != neg
	}) {
		ts.Fatalf("never came to pass; the last output was:\n%s", out)
	}
}

// taken NAME sets a variable to a port of this host that a program other than orch listens on until the script ends.
func taken(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: taken NAME")
	}
	l, err := net.Listen("tcp", ":0")
	ts.Check(err)
	ts.Defer(func() { l.Close() })
	ts.Setenv(args[0], fmt.Sprint(l.Addr().(*net.TCPAddr).Port))
}

// unused NAME sets a variable to a port of this host that nobody listens on.
func unused(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: unused NAME")
	}
	port, err := e2e.NextPort()
	ts.Check(err)
	ts.Setenv(args[0], fmt.Sprint(port))
}

// connects PORT waits until a port of this host takes connections; with ! until it refuses them.
func connects(ts *testscript.TestScript, neg bool, args []string) {
	if len(args) != 1 {
		ts.Fatalf("usage: [!] connects PORT")
	}
	deadline := time.After(e2e.Awaited)
	for {
		c, err := net.Dial("tcp", "127.0.0.1:"+args[0])
		if err == nil {
			c.Close()
		}
		if (err != nil) == neg {
			return
		}
		select {
		case <-deadline:
			ts.Fatalf("never came to pass; the last connection: %v", err)
		case <-time.After(30 * time.Millisecond):
		}
	}
}

// answers STATUS PORT HOST/PATH waits until a request for a URL gets this status from a port of this host.
func answers(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 3 {
		ts.Fatalf("usage: answers STATUS PORT HOST/PATH")
	}
	host, path, _ := strings.Cut(args[2], "/")
	request, err := http.NewRequest(http.MethodGet, "http://127.0.0.1:"+args[1]+"/"+path, nil)
	ts.Check(err)
	request.Host = host
	once := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	deadline := time.After(e2e.Awaited)
	for {
		last := ""
		if a, err := once.Do(request); err != nil {
			last = err.Error()
		} else if last = fmt.Sprint(a.StatusCode); a.Body.Close() == nil && last == args[0] {
			return
		}
		select {
		case <-deadline:
			ts.Fatalf("never came to pass; the last answer: %s", last)
		case <-time.After(30 * time.Millisecond):
		}
	}
}

// receives NAME FILE sets a variable to a URL that accepts POST requests, and appends what they contain to a file.
func receives(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: receives NAME FILE")
	}
	file, err := os.Create(ts.MkAbs(args[1]))
	ts.Check(err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	ts.Check(err)
	s := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		text, _ := io.ReadAll(r.Body)
		fmt.Fprintf(file, "%s\n", text)
	})}
	go func() { _ = s.Serve(l) }()
	ts.Defer(func() { s.Close(); file.Close() })
	ts.Setenv(args[0], "http://"+l.Addr().String()+"/token")
}

// serves NAME sets a variable to a port of this host that responds with 204 until the script ends. Process tasks that
// declare it as their port seem to be servers.
func serves(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: serves NAME")
	}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusNoContent)
	}))
	ts.Defer(s.Close)
	ts.Setenv(args[0], fmt.Sprint(s.Listener.Addr().(*net.TCPAddr).Port))
}

// tasks WORD COUNT counts the processes that have WORD among their arguments and run in the cluster's folder.
func tasks(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: tasks WORD COUNT")
	}
	count := 0
	for _, pid := range e2e.Processes(args[0]) {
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
