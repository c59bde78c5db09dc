package deploy

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"orch/playbooks/eval"
)

// The playbook that `orch new` writes has nothing to complain about, also with the
// service that its comments propose.
func TestStarter(t *testing.T) {
	commented := regexp.MustCompile(`(?m)^# (load\(|web = |    |\)$)`)
	more := strings.Replace(commented.ReplaceAllString(starter, "$1"), "[hello])", "[hello, web])", 1)
	for services, text := range map[int]string{1: starter, 2: more} {
		path := filepath.Join(t.TempDir(), "web.star")
		text = strings.NewReplacer("NAME", "web", "FILE", path).Replace(text)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		found, err := eval.Lint(path)
		if err != nil || len(found) > 0 {
			t.Errorf("lint: %v, %v", found, err)
		}
		if out, err := eval.Format(path, []byte(text)); err != nil || string(out) != text {
			t.Errorf("orch fmt would change it: %v", err)
		}
		r, err := eval.Eval(t.Context(), eval.Options{Path: path})
		if err != nil {
			t.Fatalf("%v\n%s", err, text)
		}
		if len(r.Spec.Services) != services || r.Spec.Name != "web" {
			t.Errorf("stack %s has %d services, want %d", r.Spec.Name, len(r.Spec.Services), services)
		}
	}
}

func TestStarterBesideDockerfile(t *testing.T) {
	for dockerfile, port := range map[string]uint32{
		"FROM nginx\n": 0,
		"FROM node\r\nexpose 3000/tcp 4000\r\nEXPOSE 9":   3000,
		"FROM node AS dev\nEXPOSE 3000\nFROM nginx\n":     0,
		"FROM coredns\nEXPOSE 53/udp\nEXPOSE $PORT\n":     0,
		"FROM node\nEXPOSE 3000\nFROM nginx\nEXPOSE 80\n": 80,
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "Dockerfile"), []byte(dockerfile), 0o600); err != nil {
			t.Fatal(err)
		}
		text, err := starterFor(dir)
		if err != nil {
			t.Fatal(err)
		}
		path, playbook := filepath.Join(dir, "web.star"), []byte(strings.ReplaceAll(text, "NAME", "web"))
		if out, err := eval.Format(path, playbook); err != nil || string(out) != string(playbook) {
			t.Errorf("orch fmt would change it: %v\n%s", err, out)
		}
		r, err := eval.Eval(t.Context(), eval.Options{Path: path, Unsaved: map[string][]byte{path: playbook}})
		if err != nil {
			t.Fatalf("%v\n%s", err, text)
		}
		web, got := r.Spec.Services[0], uint32(0)
		for _, p := range web.Ports {
			got = p.Target
		}
		if got != port || web.Task.Build.GetContext() != "." {
			t.Errorf("%q: got port %d and build %v, want port %d", dockerfile, got, web.Task.Build, port)
		}
	}
}
