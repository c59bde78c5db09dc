package hosts

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
	"golang.org/x/tools/txtar"

	"orch/cmd/e2e"
	"orch/playbooks/compose"
)

//orch:covers agent/runtime/docker playbooks/compose cmd/e2e/hosts/testdata/compose*

// compareContainers compares all that `docker inspect` says about the containers of a project under Compose and under
// orch. The folders have a file SERVICE.inspect for each. printed is orch's output.
//
// A difference is a line "SERVICE FIELD: COMPOSE => ORCH". A regular expression in the file "differences" must match
// its start. If " needs " and another one follow, that must match what orch has printed, or the manual.
func (w *world) compareContainers(composeDir, orchDir, printed string) {
	files, err := filepath.Glob(orchDir + "/*.inspect")
	e2e.Must(w.T, err)
	if len(files) == 0 {
		return
	}
	if _, err := os.Stat(composeDir); err != nil {
		w.Fatal("there is nothing to compare with, so run the part \"compose\", too:", err)
	}
	manual := e2e.Read(w.T, e2e.Root+"/docs/compose.md") + e2e.Read(w.T, e2e.Root+"/docs/reference/compose.md")
	said := printed + strings.Join(strings.Fields(manual), " ")
	var known []*regexp.Regexp
	for line := range strings.Lines(e2e.Read(w.T, orchDir+"/differences")) {
		pattern, note, _ := strings.Cut(strings.TrimSpace(line), " needs ")
		if pattern != "" && pattern[0] != '#' && regexp.MustCompile(note).MatchString(said) {
			known = append(known, regexp.MustCompile("^"+pattern))
		}
	}
	var unknown []string
	for _, file := range files {
		name := filepath.Base(file)
		want, got := inspectedFields(w.T, filepath.Join(composeDir, name)), inspectedFields(w.T, file)
		all := maps.Clone(want)
		maps.Copy(all, got)
		for _, field := range slices.Sorted(maps.Keys(all)) {
			line := fmt.Sprintf("%s %s: %s => %s", strings.TrimSuffix(name, ".inspect"), field, want[field], got[field])
			matches := func(r *regexp.Regexp) bool { return r.MatchString(line) }
			if want[field] != got[field] && !slices.ContainsFunc(known, matches) {
				unknown = append(unknown, line)
			}
		}
	}
	if len(unknown) > 0 {
		w.Errorf("These differences have no note:\n%s\nThe commands printed:\n%s", strings.Join(unknown, "\n"), printed)
	}
}

// inspectedFields returns the values in a container's JSON by their paths, without zero values. The elements of lists
// whose order means nothing are under their names. The project is called PROJECT, and its folder DIR.
func inspectedFields(t *testing.T, file string) map[string]string {
	dir := filepath.Dir(file)
	text := strings.NewReplacer(dir, "DIR", filepath.Base(dir), "PROJECT").Replace(e2e.Read(t, file))
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	var containers []any
	e2e.Must(t, decoder.Decode(&containers))
	if len(containers) != 1 {
		t.Fatalf("%s has %d containers", file, len(containers))
	}
	names := map[string]string{".Mounts": "Destination", ".HostConfig.Mounts": "Target", ".HostConfig.Ulimits": "Name"}
	fields := map[string]string{}
	var walk func(path string, v any)
	walk = func(path string, v any) {
		switch v := v.(type) {
		case map[string]any:
			for key, x := range v {
				if slices.Contains([]string{".Config.Labels", ".Config.ExposedPorts", ".Config.Volumes"}, path) {
					x = fmt.Sprintf("%q", x) // even an empty one counts
				}
				walk(path+"."+key, x)
			}
		case []any:
			for i, x := range v {
				switch {
				case names[path] != "":
					walk(fmt.Sprint(path, ".", x.(map[string]any)[names[path]]), x)
				case path == ".Config.Env", path == ".HostConfig.ExtraHosts":
					walk(fmt.Sprintf("%s.%q", path, x), true)
				default:
					walk(fmt.Sprint(path, ".", i), x)
				}
			}
		default:
			if v != nil && v != "" && v != false && v != json.Number("0") {
				fields[path[1:]] = strings.ReplaceAll(fmt.Sprint(v), "\n", `\n`)
			}
		}
	}
	delete(containers[0].(map[string]any), "ExecIDs") // it has a health check while that runs
	walk("", containers[0])
	return fields
}

// untriedKeys are the supported keys that every.txtar can't have, with the keys below them.
var untriedKeys = regexp.MustCompile(strings.Join([]string{
	`\.gpus|\.reservations\.devices`,                             // they need a GPU
	`\.build\.(additional_contexts|cache|platforms|secrets|ssh)`, // they need BuildKit, and only shape the image
	`\.devices\.|\.env_file\.format`,                             // Compose 2.26 doesn't know them
	`\.privileged`,                                               // not every machine allows it
	`^secrets\.\*\.external`,                                     // Compose leaves that to Swarm
}, "|"))

// TestComposeFileHasEveryKey checks that the project whose containers are compared uses all keys that orch supports.
func TestComposeFileHasEveryKey(t *testing.T) {
	archive, err := txtar.ParseFile("testdata/compose/every.txtar")
	e2e.Must(t, err)
	var project any
	e2e.Must(t, yaml.Unmarshal(archive.Files[0].Data, &project))
	for _, row := range compose.Support() {
		isSupported := row.Outcome == compose.Same || row.Outcome == compose.Mapped
		if isSupported && !untriedKeys.MatchString(row.Key) && !hasKey(project, strings.Split(row.Key, ".")) {
			t.Errorf("every.txtar doesn't use %s", row.Key)
		}
	}
}

// hasKey reports whether a YAML value has a path, which leaves out indexes and has * for any name.
func hasKey(v any, path []string) bool {
	if len(path) == 0 {
		return true
	}
	mapping, _ := v.(map[string]any)
	for key, x := range mapping {
		if (path[0] == key || path[0] == "*") && hasKey(x, path[1:]) {
			return true
		}
	}
	list, _ := v.([]any)
	return slices.ContainsFunc(list, func(x any) bool { return hasKey(x, path) })
}
