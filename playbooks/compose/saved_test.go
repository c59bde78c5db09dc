package compose_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"orch/playbooks/compose"
	"orch/playbooks/compose/project"
)

// importSaved returns the playbook of a project, or the error.
func importSaved(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "app")
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	p, err := project.Read(t.Context(), project.Options{Files: []string{filepath.Join(dir, "compose.yml")}, Run: true})
	if err != nil {
		return "error: " + err.Error()
	}
	made, err := compose.Import(p, compose.Options{})
	if err != nil {
		return "error: " + err.Error()
	}
	return string(made.Text)
}

func withCR(s string) string { return strings.ReplaceAll(s, "\n", "\r") }

// asUTF16 takes characters below U+0100.
func asUTF16(s string) string {
	b := []byte("\xff\xfe")
	for _, r := range s {
		b = append(b, byte(r), 0)
	}
	return string(b)
}

func TestProjectAsSaved(t *testing.T) {
	files := map[string]string{
		"compose.yml": "include: [sub/db.yml]\nservices:\n  web:\n    extends: {file: base.yml, service: b}\n" +
			"    env_file: web.env\n    environment:\n      A: ${A}\n      T: |\n        x\n        y\n",
		"base.yml":   "services:\n  b:\n    image: nginx\n",
		"sub/db.yml": "services:\n  db:\n    image: redis:${TAG}\n",
		".env":       "# variables\nA=café\nTAG=7\n",
		"web.env":    "B=\"1\n2\"\nC=3\n",
	}
	want := importSaved(t, files)
	if !strings.Contains(want, "café") || !strings.Contains(want, "nginx") || !strings.Contains(want, "redis:") {
		t.Fatal(want)
	}
	for name, save := range map[string]func(string) string{
		"BOM and CRLF": func(s string) string { return "\ufeff" + strings.ReplaceAll(s, "\n", "\r\n") },
		"CR":           withCR, "UTF-16": asUTF16,
	} {
		saved := map[string]string{}
		for file, text := range files {
			saved[file] = save(text)
		}
		if got := importSaved(t, saved); got != want {
			t.Errorf("%s: got\n%s\nwant\n%s", name, got, want)
		}
	}
}

func TestOddlySavedFiles(t *testing.T) {
	const (
		web      = "services:\n  web:\n    image: nginx\n"
		variable = web + "    environment:\n      A: ${A}\n      DB_PASSWORD: ${DB_PASSWORD}\n"
	)
	type files = map[string]string
	for _, c := range []struct {
		files files
		want  string
	}{
		{files{"compose.yml": web + "# caf\xe9\n"}, "compose.yml:4:6: the byte 0xE9 is not UTF-8"},
		{files{"compose.yml": web + "\tuser: x\n"}, "compose.yml:4:1: YAML doesn't allow tabs"},
		{files{"compose.yml": "include: [a.yml]", "a.yml": "services:\n\tb:\n"}, "a.yml:2:1: YAML doesn't allow tabs"},
		{files{"compose.yml": variable, ".env": "# \xe9\nA=fine\nB=\xe9\nDB_PASSWORD=\xe9\n"}, `"fine"`},
		{files{"compose.yml": variable, ".env": "A=caf\xe9\n"}, "a variable has the byte 0xE9"},
		{files{"compose.yml": variable, ".env": `A='\xe9'`}, `"\\xe9"`},
		{files{"compose.yml": variable, ".env": "A=\"x\r\ny\"\r\n"}, `"x\r\ny"`},
		{files{"compose.yml": web + "    env_file: e\n", "e": "# \xe9\nA=\"x\ry\"\n"}, `"x\ry"`},
		{files{"compose.yml": web + "    env_file: e\n", "e": "A=\xe9\n"}, "a variable has the byte 0xE9"},
		{files{"compose.yml": "include: [s/a.yml]", "s/a.yml": variable, "s/.env": "\ufeffA=fine\r\n"}, `"fine"`},
		{files{"compose.yml": "include: [a.yml]", "a.yml": variable, ".env": "B=1\rA=fine\r"}, `"fine"`},
		{
			files{"compose.yml": "include: [s/a.yml]", "s/a.yml": variable, "s/.env": "B=1\rA=2\r"},
			"s/.env:1: include can't read variables whose lines end in CR",
		},
		{
			files{"compose.yml": "include: [{path: a.yml, env_file: e}]", "a.yml": variable, "e": asUTF16("A=1")},
			"e:1: include can't read variables in UTF-16",
		},
	} {
		if got := importSaved(t, c.files); !strings.Contains(got, c.want) {
			t.Errorf("%q: got\n%s\nwant %s", c.files, got, c.want)
		}
	}
}

func TestDuplicateKeys(t *testing.T) {
	const (
		merges = "x-a: &a {image: nginx}\nservices:\n  web:\n    <<: *a\n    <<: *a\n"
		advice = `:5: mapping key "<<" already defined at line 4: to merge several anchors, write <<: [*a, *b]`
	)
	type files = map[string]string
	for _, c := range []struct {
		files files
		want  string
	}{
		{files{"compose.yml": merges}, "compose.yml" + advice},
		{files{"compose.yml": "include: [s/a.yml]", "s/a.yml": merges}, "s/a.yml" + advice},
		{
			files{"compose.yml": "services: {b: {extends: {file: s/a.yml, service: web}}}", "s/a.yml": merges},
			"s/a.yml" + advice,
		},
		{
			files{"compose.yml": "services: {}\nservices: {}\n"},
			`compose.yml:2: mapping key "services" already defined at line 1`,
		},
	} {
		if got := importSaved(t, c.files); got != "error: "+c.want {
			t.Errorf("%q: got\n%s\nwant %s", c.files, got, c.want)
		}
	}
}
