package project

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/dotenv"

	"orch/internal/lazyregexp"
	"orch/internal/sizelimit"
	"orch/internal/textfile"
	"orch/playbooks/compose"
)

// environment returns the variables of a project: those of its .env files, unless shell has them. It also returns the
// variables that these files use, and adds to g, which may be nil.
func environment(
	dir string, files []string, shell map[string]string, g gaps,
) (values map[string]string, used []compose.Substituted, err error) {
	if len(files) == 0 {
		file := filepath.Join(dir, ".env")
		if info, err := os.Stat(file); err == nil && !info.IsDir() {
			files = []string{file}
		}
	}
	home, _ := os.UserHomeDir() // "": no volume refers to it
	values = map[string]string{"HOME": home, "PWD": dir}
	if shell["PWD"] != "" { // the project's files don't move with the shell's folder
		shell = maps.Clone(shell)
		shell["PWD"] = dir
	}
	for _, file := range files {
		content, err := sizelimit.Text.ReadFile(file)
		if err != nil {
			return nil, nil, fmt.Errorf("cannot read the variables: %w", err)
		}
		if content, err = textfile.Env(content); err != nil {
			return nil, nil, fmt.Errorf("cannot read the variables in %s: %w", file, err)
		}
		env, err := readEnv(compose.File{Path: nameIn(dir, file), Content: content}, "", values, lookupIn(shell), g)
		if err != nil {
			return nil, nil, fmt.Errorf("cannot read the variables in %s: %w", file, err)
		}
		used = append(used, env.Substituted...)
	}
	maps.Copy(values, shell)
	return values, used, nil
}

// envName matches the start of a line that may assign a variable, and captures its name.
var envName = lazyregexp.New(`^\s*(?:export\s+)?([^\s=:#]+)`)

// readEnvFile is compose.Project.ReadEnv. Unlike in .env, a CRLF within a value becomes LF: deployed stacks have such
// values, and would restart if they changed.
func readEnvFile(
	f compose.File, format string, values map[string]string, lookup func(string) (string, bool),
) (*compose.Env, error) {
	text, err := textfile.Env(f.Content)
	if err != nil {
		return nil, err
	}
	f.Content = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
	return readEnv(f, format, values, lookup, nil)
}

// readEnv is like readEnvFile, for a file that is decoded. It adds to g, which may be nil.
func readEnv(
	f compose.File, format string, values map[string]string, lookup func(string) (string, bool), g gaps,
) (*compose.Env, error) {
	before := maps.Clone(values)
	lookedUp, err := parseEnv(f, format, values, lookup)
	if err != nil {
		return nil, err
	}
	// The parser keeps neither order nor places, so a second pass over the lines finds them.
	env := &compose.Env{}
	seen := map[string]bool{} // assigned by an earlier line
	valueAtLine := func(name string) (string, bool) {
		if value, ok := lookup(name); ok {
			return value, true
		}
		if seen[name] {
			return values[name], true
		}
		value, ok := before[name]
		return value, ok
	}
	for i, line := range strings.Split(string(f.Content), "\n") {
		match := envName.FindStringSubmatch(line)
		if match == nil {
			continue
		}
		name := match[1]
		at := compose.Place{File: f.Path, Line: i + 1}
		if _, isOverridden := lookup(name); g != nil && !isOverridden {
			g.record(assignment{name, values[name]}, line, at, valueAtLine)
		}
		for _, u := range usesIn(line, valueAtLine) {
			if lookedUp[u.Name] {
				env.Substituted = append(env.Substituted, compose.Substituted{Use: u, Place: at, Entry: name})
			}
		}
		if _, set := values[name]; set && !seen[name] { // a line within a quoted value only looks like a name
			seen[name] = true
			env.Names = append(env.Names, name)
		}
	}
	// Assignments that the parser has found, but envName hasn't, come last.
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if old, had := before[name]; !seen[name] && (!had || old != values[name]) {
			env.Names = append(env.Names, name)
		}
	}
	return env, nil
}

// parseEnv adds the variables of a file to values. It returns the names that the parser has looked up, which don't
// include a $NAME in single quotes or in a comment.
func parseEnv(
	f compose.File, format string, values map[string]string, lookup func(string) (string, bool),
) (lookedUp map[string]bool, err error) {
	if format == "raw" {
		readRaw(string(f.Content), values, lookup)
		return nil, nil
	}
	if format != "" {
		return nil, fmt.Errorf("there is no format %s: use raw, or leave it out", strconv.Quote(format))
	}
	lookedUp = map[string]bool{}
	err = dotenv.ParseWithFormat(bytes.NewReader(f.Content), f.Path, values, func(name string) (string, bool) {
		lookedUp[name] = true
		return lookup(name)
	}, format)
	if err != nil { // the callers name the file
		return nil, errors.New(strings.TrimPrefix(err.Error(), "failed to read "+f.Path+": "))
	}
	return lookedUp, nil
}

// readRaw reads the format of `docker run --env-file`, which Compose calls raw (docker/cli, pkg/kvfile): values are
// taken as they are, and a name alone gets the value that the project has for it.
func readRaw(content string, values map[string]string, lookup func(string) (string, bool)) {
	for line := range strings.SplitSeq(content, "\n") {
		name, value, ok := strings.Cut(strings.TrimLeft(line, " \t"), "=")
		if name == "" || name[0] == '#' {
			continue
		}
		if !ok {
			value, ok = lookup(name)
		}
		if ok {
			values[name] = value
		}
	}
}
