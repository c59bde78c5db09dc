package eval

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/internal/child"
	"orch/internal/testneed"
)

func TestMain(m *testing.M) {
	child.Dispatch(child.Table{
		child.Eval: Program{}.EvalMain, child.Check: Program{}.CheckMain, child.Session: Program{}.SessionMain,
		child.Strategy: StrategyMain,
	})
	if len(os.Args) == 2 && watched[os.Args[1]] != nil {
		watched[os.Args[1]]()
	}
	os.Exit(m.Run())
}

func bundleOf(root string, files map[string]string) *api.Bundle {
	raw := map[string][]byte{}
	for name, text := range files {
		raw[name] = []byte(text)
	}
	return newBundle(root, raw)
}

func TestSandboxGivesWhatEvalGives(t *testing.T) {
	r, err := Eval(t.Context(), Options{Path: "../tick.star", Params: map[string]any{"dashboard_port": "9999"}})
	if err != nil {
		t.Fatal(err)
	}
	spec, warnings, err := Sandbox{}.Evaluate(t.Context(), r.Bundle, r.ParamsJSON)
	if err != nil {
		t.Fatal(err)
	}
	if !proto.Equal(spec, r.Spec) || len(warnings) != len(r.Warnings) {
		t.Errorf("the child made another spec: %v", spec)
	}
}

func TestSandboxReportsDiagnostics(t *testing.T) {
	b := bundleOf("x.star", map[string]string{"x.star": "volume('v')\nservice('a', imge = 'b')\nservice('c')\n"})
	_, _, err := Sandbox{}.Evaluate(t.Context(), b, "")
	var e *Error
	if !errors.As(err, &e) || len(e.Diagnostics) != 2 || e.Diagnostics[0].Line != 2 ||
		!strings.Contains(err.Error(), `did you mean "image"?`) {
		t.Fatalf("got %v", err)
	}
	b.Hash = strings.Repeat("0", 64)
	if _, _, err := (Sandbox{}).Evaluate(t.Context(), b, ""); err == nil || !strings.Contains(err.Error(), "corrupt") {
		t.Errorf("a corrupt bundle: %v", err)
	}
}

// TestSandboxBoundsMemory uses up the memory in many steps, between which it could be
// monitored, and in a single one.
func TestSandboxBoundsMemory(t *testing.T) {
	if raceEnabled {
		return // the race detector's shadow memory leaves no room for a limit
	}
	for name, text := range map[string]string{
		"list":   "def f():\n    x = [0]\n    for i in range(60):\n        x = x + x\nf()\n",
		"append": "x = []\nfor i in range(1000000):\n    x.append('%d' % i * 1000)\n",
		"repeat": "x = ['%s' % i * 1000000000 for i in range(8)]\n",
	} {
		t.Run(name, func(t *testing.T) {
			start := time.Now()
			b := bundleOf("bomb.star", map[string]string{"bomb.star": text})
			_, _, err := Sandbox{MaxTime: 5 * time.Minute}.Evaluate(t.Context(), b, "") // on a busy machine, too
			if err == nil || !strings.Contains(err.Error(), "used more than 512 MiB") {
				t.Fatalf("got %v", err)
			}
			t.Logf("after %v: %v", time.Since(start), err)
		})
	}
}

func TestSandboxBoundsTheBundle(t *testing.T) {
	b := bundleOf("x.star", map[string]string{"x.star": "stack('x')\n"})
	unread := make([]byte, MaxFile)
	for _, path := range []string{"a", "b", "c", "d", "e"} {
		b.Files = append(b.Files, &api.BundleFile{Path: path, Content: unread})
	}
	_, _, err := Sandbox{}.Evaluate(t.Context(), b, "")
	if !errors.As(err, new(*Error)) || !strings.Contains(err.Error(), "has 80 MiB, more than the limit of 64 MiB") {
		t.Errorf("got %v", err)
	}
}

// Release 0.2.0 allowed 50 million instructions, and this playbook has 48 million.
func TestALongPlaybookOfAnEarlierReleaseStaysWithinTheSteps(t *testing.T) {
	testneed.Time(t)
	b := bundleOf("long.star", map[string]string{"long.star": `def nothing():
    pass
def repeat():
    for i in range(6000000):
        nothing()
repeat()
stack("long", services = [service("web", image = "nginx:1")])
`})
	if _, _, err := (Sandbox{MaxTime: 5 * time.Minute}).Evaluate(t.Context(), b, ""); err != nil {
		t.Error(err)
	}
}

func TestSandboxBoundsSteps(t *testing.T) {
	testneed.Time(t)
	b := bundleOf("long.star", map[string]string{"long.star": `def f():
    for i in range(1000000000):
        pass
f()
`})
	_, _, err := Sandbox{MaxTime: 5 * time.Minute}.Evaluate(t.Context(), b, "")
	if err == nil || !strings.Contains(err.Error(), "more than 250000000 steps") {
		t.Errorf("got %v", err)
	}
}

func TestSandboxBoundsTime(t *testing.T) {
	// One call of a builtin that no step limit interrupts.
	b := bundleOf("slow.star", map[string]string{
		"slow.star": "x = [('a' * 100000).count('aaaaaaaaaaaaaaaaaaab') for i in range(1000000)]\n",
	})
	_, _, err := Sandbox{MaxTime: 200 * time.Millisecond}.Evaluate(t.Context(), b, "")
	if err == nil || !strings.Contains(err.Error(), "longer than 200ms") {
		t.Errorf("got %v", err)
	}
}

func TestSandboxSurvivesDeepNesting(t *testing.T) {
	for name, text := range map[string]string{
		"values": "x = []\nfor i in range(3000000):\n    x = [x]\ny = str(x)\n",
		"source": "x = " + strings.Repeat("(", 2000000) + "\n",
	} {
		t.Run(name, func(t *testing.T) {
			b := bundleOf("deep.star", map[string]string{"deep.star": text})
			_, _, err := Sandbox{}.Evaluate(t.Context(), b, "")
			var e *Error
			if !errors.As(err, &e) && !errors.Is(err, errStalled) { // a busy machine may not get that far
				t.Errorf("got %v", err)
			}
		})
	}
}

func write(t testing.TB, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(dir, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
