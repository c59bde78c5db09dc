package eval

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// checkTexts writes files, checks the first one with unsaved texts, and returns the
// diagnostics.
func checkTexts(t *testing.T, most time.Duration, saved, unsaved map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range saved {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	u := Unsaved{Path: filepath.Join(dir, "web.star"), Texts: map[string][]byte{}}
	for name, text := range unsaved {
		u.Texts[filepath.Join(dir, name)] = []byte(text)
	}
	all, err := Sandbox{MaxTime: most}.Check(t.Context(), u)
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	for _, d := range all {
		lines = append(lines, d.Pos()+": "+d.Severity+": "+d.Message)
	}
	return strings.Join(lines, "\n")
}

func TestCheck(t *testing.T) {
	const good = "stack(\"s\", services = [service(\"web\", image = \"nginx\")])\n"
	for name, test := range map[string]struct {
		saved, unsaved map[string]string
		want           string
	}{
		"the unsaved text counts": {
			map[string]string{"web.star": good},
			map[string]string{"web.star": strings.Replace(good, "image", "imag", 1)},
			`web.star:1:39: error: service has no parameter "imag"`,
		},
		"also that of a loaded file": {
			map[string]string{"web.star": "load(\"./lib.star\", \"x\")\n" + good, "lib.star": "x = 1"},
			map[string]string{"lib.star": "x = 1 + \"\""},
			"lib.star:1:7: error: unknown binary op: int + string",
		},
		"a new file needn't be saved": {
			map[string]string{"lib.star": "x = 1"},
			map[string]string{"web.star": "load(\"./lib.star\", \"x\")\ny = x + \"\"\n"},
			"web.star:2:7: error: unknown binary op: int + string",
		},
		"a module needs no stack": {map[string]string{"web.star": "def f():\n    return stack(\"s\")\n"}, nil, ""},
		"params get placeholders": {
			map[string]string{"web.star": "p = param(\"p\", doc = \"a\")\nn = param(\"n\", type = \"int\")\n" +
				"c = param(\"c\", choices = [\"a\", \"b\"])\n" +
				strings.Replace(good, `"nginx"`, "p + c, replicas = n", 1)},
			nil, "",
		},
	} {
		t.Run(name, func(t *testing.T) {
			if got := checkTexts(t, time.Minute, test.saved, test.unsaved); got != test.want {
				t.Errorf("got\n%s\nwant\n%s", got, test.want)
			}
		})
	}
}

func TestCheckEndlessLoop(t *testing.T) {
	got := checkTexts(t, 100*time.Millisecond, nil, map[string]string{
		"web.star": "x = [len(\"a\" * 100000) for _ in range(1 << 40)]",
	})
	// On a slow machine, the process is killed before it says where it was.
	if !regexp.MustCompile(`^web\.star(:1:\d+)?: error: the playbook took longer than [\d.]+m?s$`).MatchString(got) {
		t.Errorf("got %q", got)
	}
}
