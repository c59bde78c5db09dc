package compose_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"orch/engine/api"
	"orch/playbooks/compose"
	"orch/playbooks/compose/project"
)

// forRun imports a Compose file in a folder named shop, as `orch run` does. files are names and contents.
func forRun(
	t *testing.T, text string, shell map[string]string, target compose.Target, files ...string,
) *compose.Playbook {
	t.Helper()
	file := filepath.Join(t.TempDir(), "shop", "compose.yml")
	if err := os.Mkdir(filepath.Dir(file), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	for i := 0; i+1 < len(files); i += 2 {
		if err := os.WriteFile(filepath.Join(filepath.Dir(file), files[i]), []byte(files[i+1]), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	p, err := project.Read(t.Context(), project.Options{Files: []string{file}, Shell: shell, Run: true})
	if err != nil {
		t.Fatal(err)
	}
	made, err := compose.Import(p, compose.Options{Deploy: true, Target: target})
	if err != nil {
		t.Fatal(err)
	}
	check(t, made)
	return made
}

// secretsOf describes a playbook's secrets: NAME=VALUE for the stack's own, and the name alone for external ones.
func secretsOf(p *compose.Playbook) (all []string) {
	for _, s := range p.Secrets {
		if s.Own {
			s.Name += "=" + s.Value
		}
		all = append(all, s.Name)
	}
	return slices.Sorted(slices.Values(all))
}

func notesOf(p *compose.Playbook) (all string) {
	for _, n := range p.Notes {
		all += n.String() + "\n"
	}
	return all
}

const (
	blogLine = "  blog: {image: x, environment: {DB_PASSWORD: of-blog}}\n"
	shopLine = "  shop: {image: x, environment: {DB_PASSWORD: of-shop, API_KEY: '${API_KEY}'}}\n"
)

func TestSecretsAreNamedAfterTheirPlace(t *testing.T) {
	shell := map[string]string{"API_KEY": "key-1234"}
	for text, want := range map[string][]string{
		blogLine + shopLine: {"API_KEY=key-1234", "blog.DB_PASSWORD=of-blog", "shop.DB_PASSWORD=of-shop"},
		shopLine + blogLine: {"API_KEY=key-1234", "blog.DB_PASSWORD=of-blog", "shop.DB_PASSWORD=of-shop"},
		shopLine:            {"API_KEY=key-1234", "shop.DB_PASSWORD=of-shop"},
	} {
		p := forRun(t, "services:\n"+text, shell, compose.Target{})
		if diff := cmp.Diff(want, secretsOf(p)); diff != "" {
			t.Errorf("%s(-want +got):\n%s", text, diff)
		}
	}
}

// Wherever a task gets a password, the playbook doesn't have it.
func TestPasswordsStayOutOfThePlaybook(t *testing.T) {
	for _, line := range []string{
		`environment: {A: "${DB_PASSWORD}"}`,
		`environment: [DB_PASSWORD]`,
		`environment: {DB_PASSWORD: }`,
		`environment: {A: "${B:-${DB_PASSWORD}}"}`,
		`environment: {A: "${DB_PASSWORD:+--pass ${DB_PASSWORD}}"}`,
		`environment: {A: "postgres://app:${DB_PASSWORD}@db"}`,
		`environment: ["A_${X:-1}=${DB_PASSWORD}"]`,
		`environment: {DSN: "${DSN}"}`,
		`environment: ["${ENTRY}"]`,
		`environment: {A_PASSWORD: "/sesame+7Q"}`,
		`env_file: uses.env`,
		`env_file: defines.env`,
		`command: serve --password=${DB_PASSWORD}`,
		`healthcheck: {test: "ping -a '${DB_PASSWORD}'"}`,
	} {
		p := forRun(t, "services:\n  a:\n    image: x\n    "+line, map[string]string{"DB_PASSWORD": "sesame"},
			compose.Target{}, ".env", "DSN=password=${DB_PASSWORD}\nENTRY=A_KEY=sesame",
			"uses.env", "A=password=${DB_PASSWORD}", "defines.env", "A_KEY=sesame\nA=key=${A_KEY}")
		if all := string(p.Text) + notesOf(p); strings.Contains(all, "sesame") || len(p.Secrets) == 0 {
			t.Errorf("%s:\n%s%v", line, all, secretsOf(p))
		}
	}
}

// What an earlier version deployed for blogLine + shopLine.
func formerStack() *api.StackSpec {
	s := &api.StackSpec{Name: "shop"}
	for _, name := range []string{"shop-db-password", "shop-db-password-2", "shop-api-key"} {
		s.Secrets = append(s.Secrets, &api.SecretSpec{Name: name, External: true})
	}
	s.Services = []*api.ServiceSpec{
		{Name: "blog", Task: &api.TaskSpec{Env: map[string]string{
			"DB_PASSWORD": api.SecretPlaceholder("shop-db-password", false),
		}}},
		{Name: "shop", Task: &api.TaskSpec{Env: map[string]string{
			"DB_PASSWORD": api.SecretPlaceholder("shop-db-password-2", false),
			"API_KEY":     api.SecretPlaceholder("shop-api-key", false),
		}}},
	}
	return s
}

func TestDeployedSecretsAreKept(t *testing.T) {
	key := map[string]string{"API_KEY": "key-1234"}
	cluster := func(same bool) map[string]bool {
		return map[string]bool{"shop-db-password": same, "shop-db-password-2": same, "shop-api-key": same}
	}
	moved := &api.StackSpec{Name: "shop", Secrets: []*api.SecretSpec{{Name: "API_KEY"}, {Name: "shop.DB_PASSWORD"}}}
	for name, c := range map[string]struct {
		shell  map[string]string
		target compose.Target
		want   []string
		note   string
	}{
		"equal values move into the stack": {key, compose.Target{Stack: formerStack(), Secrets: cluster(true)},
			[]string{"API_KEY=key-1234", "shop.DB_PASSWORD=of-shop"}, ""},
		"rotated values stay": {key, compose.Target{Stack: formerStack(), Secrets: cluster(false)},
			[]string{"shop-api-key", "shop-db-password-2"}, "`orch secret rotate shop-db-password-2 --from -`"},
		"once moved, the file wins": {key, compose.Target{Stack: moved, Secrets: cluster(false)},
			[]string{"API_KEY=key-1234", "shop.DB_PASSWORD=of-shop"}, ""},
		"an unset variable keeps the stack's value": {nil, compose.Target{Stack: moved},
			[]string{"API_KEY=", "shop.DB_PASSWORD=of-shop"}, ""},
		"an unset variable has the secret that was created for it": {nil, compose.Target{Secrets: cluster(false)},
			[]string{"shop-api-key", "shop.DB_PASSWORD=of-shop"}, ""},
		"otherwise it is empty": {nil, compose.Target{},
			[]string{"shop.DB_PASSWORD=of-shop"}, "the variable API_KEY is not set, so it is empty"},
	} {
		p := forRun(t, "services:\n"+shopLine, c.shell, c.target)
		if diff := cmp.Diff(c.want, secretsOf(p)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
		if notes := notesOf(p); !strings.Contains(notes, c.note) || c.note == "" && notes != "" {
			t.Errorf("%s: the notes are %q", name, notes)
		}
	}
}

// An earlier version numbered the secrets whose names were alike, in the order of the file.
func TestNumberedSecretsStayWithTheirServices(t *testing.T) {
	cluster := map[string]bool{"shop-db-password": false, "shop-db-password-2": false}
	for _, line := range []string{
		`environment: {DB_PASSWORD: "x${DB_PASSWORD}"}`, `secrets: [{source: db_password, target: /pw}]`,
	} {
		stack := formerStack()
		stack.Services[1].Task.Secrets = []*api.FileRef{{Name: "shop-db-password-2", Path: "/pw"}}
		p := forRun(t, "secrets: {db_password: {environment: DB_PASSWORD}}\nservices:\n  shop: {image: x, "+line+"}",
			map[string]string{"DB_PASSWORD": "sesame"},
			compose.Target{Stack: stack, Secrets: cluster})
		if got := secretsOf(p); !slices.Equal(got, []string{"shop-db-password-2"}) {
			t.Errorf("%s: %v", line, got)
		}
	}
}

func TestPasswordsThatOnlyTheClusterHas(t *testing.T) {
	for _, line := range []string{`environment: {A: "${DB_PASSWORD:?set it}"}`, "env_file: a.env"} {
		p := forRun(t, "services: {a: {image: x, "+line+"}}", nil,
			compose.Target{Secrets: map[string]bool{"shop-db-password": false}}, "a.env", "A=pw=${DB_PASSWORD}")
		if got := secretsOf(p); !slices.Equal(got, []string{"shop-db-password"}) || len(p.Notes) > 0 {
			t.Errorf("%s: %v\n%s", line, got, notesOf(p))
		}
	}
}

// A release's param can be changed later, so a variable only is one if that would reach all of its uses.
func TestVariablesAreParamsEverywhereOrNowhere(t *testing.T) {
	p := forRun(t, `
x-image: &image {image: "x:${TAG:-1}"}
services:
  a:
    <<: *image
    command: serve ${OPTS:--p 80}
    environment: {MODE: "${MODE:-ro}", OPTS: "${OPTS:--p 80}"}
    volumes: ["/srv:/srv:${MODE:-ro}"]
`, nil, compose.Target{})
	if len(p.Params) != 1 || p.Params[0].Name != "TAG" || !slices.Equal(p.Variables, []string{"MODE", "OPTS"}) {
		t.Errorf("params %v, other variables %v:\n%s", p.Params, p.Variables, p.Text)
	}
}

func TestStackKeepsItsFormerName(t *testing.T) {
	const text = "name: ${APP:-other}\nservices: {a: {image: x}}"
	if p := forRun(t, text, nil, compose.Target{}); p.Name != "other" {
		t.Errorf("a new stack is named %s", p.Name)
	}
	p := forRun(t, text, nil, compose.Target{Stack: &api.StackSpec{Name: "shop"}})
	if p.Name != "shop" || !strings.Contains(notesOf(p), "keeps the name shop") {
		t.Errorf("a deployed stack is named %s:\n%s", p.Name, notesOf(p))
	}
}
