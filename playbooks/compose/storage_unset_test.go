package compose_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/playbooks/compose"
	"orch/playbooks/compose/project"
	"orch/playbooks/eval"
)

func TestUnsetVariablesInSources(t *testing.T) {
	db := func(mount string) string { return "services: {db: {image: app, volumes: [" + mount + "]}}\n" }
	volume := func(keys string) string { return db("vol:/d") + "volumes: {vol: {" + keys + "}}" }
	const extends = "services: {pg: {extends: {file: other.yml, service: db}"
	for text, want := range map[string]string{
		db(`"${X}/pg:/d"`):       "compose.yml:1 db /pg",
		db(`"/srv/$X:/d/:ro"`):   "compose.yml:1 db /srv/",
		db(`"./data/${X}:/d"`):   "compose.yml:1 db ./data/",
		db(`"${Y:-${X}}/pg:/d"`): "compose.yml:1 db /pg",
		db(`"vol${X}:/d"`):       "compose.yml:1 db vol",

		db(`{type: bind, source: "${X}/pg", target: /d}`):               "compose.yml:1 db /pg",
		db(`{type: volume, source: "${X}", target: /d}`):                "compose.yml:1 db ",
		volume(`name: "pg${X}"`):                                        "compose.yml:2 db pg",
		volume(`name: "pg${X}", external: true`):                        "compose.yml:2 db pg",
		volume(`external: {name: "pg${X}"}`):                            "compose.yml:2 db pg",
		volume(`driver_opts: {type: none, o: bind, device: "${X}/pg"}`): "compose.yml:2 db /pg",

		"include: [other.yml]": "other.yml:1 db /other",
		extends + "}}":         "other.yml:1 pg /other",
		extends + ", network_mode: 'service:vpn'}, vpn: {image: app}}": "other.yml:1 vpn/pg /other",

		extends + ", volumes: [/srv:/d]}}":                 "",
		db(`"${X:-/srv}/pg:/d", "${X:-}/pg:/e"`):           "",
		db(`"${EMPTY}/pg:/d", "/srv:/e${X}", "/f${X}"`):    "",
		db("/srv:/d") + `volumes: {vol: {name: "pg${X}"}}`: "",
	} {
		dir := string(newDisk(t))
		file := filepath.Join(dir, "compose.yml")
		require.NoError(t, os.WriteFile(file, []byte(text), 0o644))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "other.yml"), []byte(db(`"${X}/other:/d"`)), 0o644))
		read := func(deployed *api.StackSpec, x string) (unset string, stack *api.StackSpec) {
			o := project.Options{Files: []string{file}, Run: true, Shell: map[string]string{"EMPTY": ""}}
			if x != "" {
				o.Shell["X"] = x
			}
			p, err := project.Read(t.Context(), o)
			require.NoError(t, err, text)
			made, err := compose.Import(p, compose.Options{Deploy: true, Target: compose.Target{Stack: deployed}})
			require.NoError(t, err, text)
			for _, u := range made.Unset {
				require.Equal(t, "X", u.Variable)
				unset += fmt.Sprintf("%s:%d %s %s", u.Place.File, u.Place.Line, u.Program, u.Source)
			}
			r, err := eval.Eval(t.Context(), eval.Options{Bundle: bundle(made)})
			require.NoError(t, err, text)
			return unset, r.Spec
		}
		got, without := read(nil, "")
		require.Equal(t, want, got, "a new stack: %s", text)
		got, _ = read(without, "")
		require.Empty(t, got, "deployed without the variable: %s", text)
		got, with := read(nil, "x")
		require.Empty(t, got, "with the variable: %s", text)
		got, _ = read(with, "")
		require.Equal(t, want, got, "deployed with the variable: %s", text)
	}
}

func TestUnsetVariablesThroughEnvFiles(t *testing.T) {
	const db = `services: {db: {image: app, volumes: ["${Z}:/d"]}}`
	for env, want := range map[string]string{
		"Z=${X}/pg":                        "X .env:1 /pg",
		"A=$X\nB=${A}/pg\nZ=\"${B}/data\"": "X .env:1 /pg/data",
		"A=${X}/pg\nZ=${Y:-${A}}":          "X .env:1 /pg",
		"A=${X}/pg\nZ=${A:-/srv}":          "X .env:1 /pg",
		"Z=${X}/pg\nZ=${Z}/data":           "X .env:1 /pg/data",
		"Z=${X}/pg\nX=/srv":                "X .env:1 /pg",
		"A=/a\nZ=\"/srv${A}\\\\${X}\"":     `X .env:2 /srv/a\`,

		"X=/srv\nZ=${X}/pg":         "",
		"Z=${X:-/srv}/pg":           "",
		"Z=${X-}/pg":                "",
		"A=${X}\nZ=${A:-/srv}/pg":   "",
		"A=${X}/pg\nZ=${A:+/srv}":   "",
		"Z=${X}/pg\nZ=/pg":          "",
		"A=${X}\nZ=/srv # was ${X}": "",
		"A=${X}\nZ='/srv/${X}'":     "",
	} {
		for _, included := range []bool{false, true} {
			dir := t.TempDir()
			files, want := map[string]string{"compose.yml": db, ".env": env}, want
			if included {
				files = map[string]string{
					"compose.yml": "include: [{path: db.yml, env_file: db.env}]", "db.yml": db, "db.env": env,
				}
				want = strings.Replace(want, ".env", "db.env", 1)
			}
			for name, text := range files {
				require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
			}
			read := func(run bool, shell map[string]string) (unset string) {
				o := project.Options{Files: []string{filepath.Join(dir, "compose.yml")}, Run: run, Shell: shell}
				p, err := project.Read(t.Context(), o)
				require.NoError(t, err, env)
				made, err := compose.Import(p, compose.Options{Deploy: true, Module: !run})
				require.NoError(t, err, env)
				for _, u := range made.Unset {
					unset += fmt.Sprintf("%s %s:%d %s", u.Variable, u.Place.File, u.Place.Line, u.Source)
				}
				return unset
			}
			require.Equal(t, want, read(true, nil), env)
			require.Equal(t, want, read(false, nil), "for compose(): %s", env)
			require.Empty(t, read(true, map[string]string{"X": "/x"}), env)
			require.Empty(t, read(true, map[string]string{"Z": "/pg"}), env)
		}
	}
}

// Compose refuses a bind without a source, and takes an empty one for the project's folder (absVolumeMount in
// compose-go's paths/resolve.go).
func TestBindsWithoutASource(t *testing.T) {
	file := filepath.Join(string(newDisk(t)), "compose.yml")
	read := func(source string, deployed *api.StackSpec) *compose.Playbook {
		text := "services:\n  db: {image: app, volumes: [{type: bind, target: /d" + source + "}]}"
		require.NoError(t, os.WriteFile(file, []byte(text), 0o644))
		p, err := project.Read(t.Context(), project.Options{Files: []string{file}, Run: true})
		require.NoError(t, err)
		made, err := compose.Import(p, compose.Options{Deploy: true, Target: compose.Target{Stack: deployed}})
		require.NoError(t, err)
		return made
	}
	missing, empty, dot := read("", nil), read(`, source: ""`, nil), read(", source: .", nil)
	require.Len(t, missing.Unset, 1)
	require.Regexp(t, `^compose.yml:2:.*a bind mount needs a source`, missing.Unset[0].Problem().String())
	require.Empty(t, empty.Unset)
	require.Equal(t, dot.Notes, empty.Notes)

	r, err := eval.Eval(t.Context(), eval.Options{Bundle: bundle(dot)})
	require.NoError(t, err)
	kept := read("", r.Spec)
	require.Empty(t, kept.Unset)
	require.Equal(t, string(dot.Text), string(kept.Text))
}

func TestUnsetVariableInTheMiddleOfAProjectPath(t *testing.T) {
	dir := string(newDisk(t))
	file := filepath.Join(dir, "compose.yml")
	const text = `services: {db: {image: app, volumes: ["./${STAGE}/data:/d"]}}`
	require.NoError(t, os.WriteFile(file, []byte(text), 0o644))
	for source, unset := range map[string]int{dir + "/prod/data": 1, dir + "/data": 0, "/checkout/data": 0} {
		p, err := project.Read(t.Context(), project.Options{Files: []string{file}, Run: true})
		require.NoError(t, err)
		target := compose.Target{Local: true, Stack: deployed("db:/d bind " + source)}
		made, err := compose.Import(p, compose.Options{Deploy: true, Target: target})
		require.NoError(t, err)
		require.Len(t, made.Unset, unset, "deployed with %s", source)
	}
}
