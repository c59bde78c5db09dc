package compose_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"

	"orch/engine/api"
	"orch/internal/testseed"
	"orch/playbooks/compose"
	"orch/playbooks/compose/project"
	"orch/playbooks/eval"
)

// Whatever a secret's value is, a command has the words that compose-go makes of it, and the playbook lacks the value.
func TestCommandsWithSecretsHaveTheWordsOfCompose(t *testing.T) {
	random := testseed.Rand(t)
	pick := func(n int, from ...string) (s string) {
		for range n {
			s += from[random.IntN(len(from))]
		}
		return s
	}
	file := filepath.Join(t.TempDir(), "compose.yml")
	for range 150 {
		value := "xyzzy" + pick(3, " ", `"`, `\`, ";", "xyzzy", "") + "xyzzy"
		line := "app " + pick(4, "${A_TOKEN}", "'${A_TOKEN}'", `"-p${A_TOKEN}"`, " ", " -v ", "${MORE}")
		var want types.ShellCommand
		invalid := want.DecodeMapstructure(strings.NewReplacer("${A_TOKEN}", value, "${MORE}", "a b").Replace(line))
		for path, text := range map[string]string{
			file: fmt.Sprintf("services: {app: {image: x, command: %q}}", line),
			filepath.Join(filepath.Dir(file), ".env"): "MORE=a b\nA_TOKEN='" + value + "'\n",
		} {
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		p, err := project.Read(t.Context(), project.Options{Files: []string{file}})
		if err != nil {
			t.Fatal(err)
		}
		playbook, err := compose.Import(p, compose.Options{Deploy: true})
		if (err != nil) != (invalid != nil) || err != nil && strings.Contains(err.Error(), "xyzzy") {
			t.Fatalf("%s with %s: %v, but compose-go: %v", line, value, err, invalid)
		} else if err != nil {
			continue
		}
		r, err := eval.Eval(t.Context(), eval.Options{Bundle: bundle(playbook), Params: playbook.Examples()})
		if err != nil {
			t.Fatal(err)
		}
		values := map[string]string{}
		for _, s := range playbook.Secrets {
			values[s.Name] = s.Value
		}
		got := api.FillWords(r.Spec.Services[0].Task.Command, values)
		if !slices.Equal(got, want) || strings.Contains(fmt.Sprint(string(playbook.Text), playbook.Notes), "xyzzy") {
			t.Fatalf("%s with %s: got %q, want %q\n%s", line, value, got, want, playbook.Text)
		}
	}
}
