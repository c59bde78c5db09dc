package eval

import (
	"context"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"orch/engine/api"
	"orch/internal/testneed"
)

// typing is a session whose output is recorded.
type typing struct {
	*Session
	t      *testing.T
	output []string
	plans  []*api.StackSpec
}

func startTyping(t *testing.T, path string) *typing {
	t.Helper()
	s, err := StartSession(t.Context(), path, ParamSet{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	all := &typing{Session: s, t: t}
	s.Print = func(text string) { all.output = append(all.output, text) }
	s.Plan = func(r *Result) { all.plans = append(all.plans, r.Spec) }
	return all
}

// enter evaluates a text and compares all that it prints, its errors included.
func (s *typing) enter(text, want string) {
	s.t.Helper()
	s.output = nil
	if err := s.Run(s.t.Context(), text+"\n"); err != nil {
		s.output = append(s.output, err.Error())
	}
	if got := strings.Join(s.output, "\n"); got != want {
		s.t.Errorf("%s\nprints %s\n  want %s", text, got, want)
	}
}

func TestSession(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, map[string]string{
		"web.star": `load("./base.star", "port")
n = param("n", default = 2)
web = service("web", image = "nginx", replicas = n, ports = [port])
stack("shop", services = [web])`,
		"base.star": "port = 80\n",
	})
	s := startTyping(t, filepath.Join(dir, "web.star"))
	s.enter(`n + 1, port`, `(3, 80)`)
	s.enter(`web`, `service("web", image = "nginx", replicas = 2, ports = [80])`)
	s.enter(`n = 5; print("n is", n)`, `n is 5`)
	s.enter("def twice(x):\n    return 2 * x\n\n[twice(n), {\"a\": None}, (1,), None]",
		`[10, {"a": None}, (1,), None]`)
	s.enter(`nn`, "typed:8:1: undefined: nn\n    nn\n    ^\n    did you mean \"n\"?")
	s.enter(`web.with_(replica = 3)`,
		"typed:9:11: service has no parameter \"replica\"\n    web.with_(replica = 3)\n              ^\n"+
			"    did you mean \"replicas\"?")
	s.enter(`web = web.with_(replicas = twice(n))`, "")
	s.enter(`plan()`, "")
	s.enter(`stack("shop", services = [web])`, `stack("shop", services = [web])`)
	s.enter(`plan()`, "")
	s.enter(`load("@orch//rollout.star", "canary"); canary`, "<function canary>")
	s.enter(`rollout(strategy = canary)`, "rollout(strategy = canary)")
	s.enter("if n == 5:\n    text = \"\"\"a\nb\"\"\"\nelse:\n    text = 1\n", "")
	s.enter(`stack("text", services = [web.with_(env = {"A": text}, update = rollout(strategy = canary))]); plan()`,
		`stack("text", services = [web])`)
	for _, want := range []string{
		"web = service()\n", "def twice(x):\n", "def canary(r, count = 0, bake = \"\", promote = False,", "port = 0\n",
	} {
		if !strings.Contains(s.Declarations, want) {
			t.Errorf("%s lacks %s", s.Declarations, want)
		}
	}
	var got []string
	for _, p := range s.plans {
		got = append(got, p.Name, strings.Repeat("I", int(p.Services[0].Replicas)), p.Services[0].Task.Env["A"])
	}
	if want := "shop II  shop IIIIIIIIII  text IIIIIIIIII a\nb"; strings.Join(got, " ") != want {
		t.Errorf("plans are %q, want %q", strings.Join(got, " "), want)
	}
}

// A statement that exceeds a limit, or is interrupted, ends alone.
func TestSessionLimits(t *testing.T) {
	testneed.Time(t)
	s := startTyping(t, "")
	s.enter(`x = [1]`, "")
	ctx, cancel := context.WithCancel(t.Context())
	s.Print = func(string) { cancel() }
	err := s.Run(ctx, "print(1)\nfor _ in range(1000000000):\n    pass\n\n")
	if err == nil || !strings.Contains(err.Error(), "interrupted") {
		t.Errorf("got %v", err)
	}
	s.Print = func(text string) { s.output = append(s.output, text) }
	s.enter(`x`, "[1]")
	s.limit = time.Second
	s.Close() // the next child has that limit
	err = s.Run(t.Context(), "y = \"aaaaaaaa\"\nfor _ in range(40):\n    y += y\n\n")
	if err == nil || !strings.Contains(err.Error(), "MiB of memory") && !strings.Contains(err.Error(), "longer than") {
		t.Errorf("got %v", err)
	}
	s.enter(`x`, "[1]")
	s.enter(`y`, "typed:12:1: undefined: y\n    y\n    ^\n    did you mean \"x\"?")
}

func TestComplete(t *testing.T) {
	for text, want := range map[string]bool{
		"x = 1\n": true, "\n": true, "f(\n": false, "f(\n\n": false, "f(1,\n2)\n": true, "x = \"\"\"a\n": false,
		"def f():\n": false, "def f():\n    return 1\n": false, "def f():\n    return 1\n\n": true,
		"def f():\n\n": true, "x = = 1\n": true, "if x:\n    y()\nz()\n": true, "# a\n": true, "x = \\\n": false,
	} {
		if got := IsComplete(text); got != want {
			t.Errorf("%q: %t", text, got)
		}
	}
}
