package compose_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"orch/playbooks/compose"
)

// TestDocument compares the last table of the manual with that of the code. With -rewrite, it writes the table anew.
func TestDocument(t *testing.T) {
	const file, head = "../../docs/reference/compose.md", "| Key | What to do instead |\n|---|---|\n"
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	before, table, found := strings.Cut(string(text), head)
	if !found {
		t.Fatalf("%s has no table of keys without a counterpart", file)
	}
	var want strings.Builder
	for _, r := range compose.Support() {
		key := strings.ReplaceAll(strings.TrimPrefix(r.Key, "services.*."), "*.", "")
		row := "| `" + key + "` | " + r.Text + " |\n"
		if (r.Outcome == compose.Todo || r.Outcome == compose.Refused) && !strings.Contains(want.String(), row) {
			want.WriteString(row)
		}
	}
	if *rewrite {
		if err := os.WriteFile(file, []byte(before+head+want.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if table != want.String() {
		t.Errorf("%s: run `go test ./playbooks/compose -rewrite`", file)
	}
}

// TestExample imports the manual's example, and compares the result with the manual.
func TestExample(t *testing.T) {
	text, err := os.ReadFile("../../docs/compose.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(text), "\n## Convert a Compose file to a playbook\n")
	block := func(language string) string {
		_, after, _ := strings.Cut(section, "```"+language+"\n")
		code, _, found := strings.Cut(after, "```")
		if !found {
			t.Fatalf("the manual has no example in %s", language)
		}
		return code
	}
	dir := filepath.Join(t.TempDir(), "shop")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "docker-compose.yml"), []byte(block("yaml")), 0o644); err != nil {
		t.Fatal(err)
	}
	playbook, notes := imported(t, dir, "")
	if diff := cmp.Diff(block("python"), playbook); diff != "" || notes != "" {
		t.Errorf("(-manual +imported):\n%s%s", diff, notes)
	}
}
