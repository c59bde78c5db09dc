package compose

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// reserved are names that a variable of a playbook can't have, or shouldn't: keywords, and functions that the
// importer calls.
var reserved = []string{
	"and", "as", "assert", "async", "await", "break", "class", "continue", "def", "del", "elif", "else", "except",
	"finally", "for", "from", "global", "if", "import", "in", "is", "lambda", "load", "nonlocal", "not", "or", "pass",
	"raise", "return", "try", "while", "with", "yield",
	"any", "all", "bool", "dict", "dir", "enumerate", "fail", "float", "getattr", "hasattr", "hash", "int", "len",
	"list", "max", "min", "print", "range", "repr", "reversed", "set", "sorted", "str", "tuple", "type", "zip",
	"compress", "cors", "forward_auth", "rate_limit", "sticky", "task_tls",
	"bind", "cert", "compose", "config", "csv", "done", "env_file", "external", "file", "health", "job", "json", "math",
	"mount", "network", "param", "port", "probe", "ready", "resources", "restart", "rollout", "route", "secret",
	"service", "sidecar", "stack", "started", "struct", "task", "template", "time", "tmpfs", "toml", "url", "volume",
	"build", "verbatim", "warn", "yaml", "sum",
}

// names gives each value of the playbook a name of its own. For each name that is taken, it has the last number that
// was tried as a suffix, or 1.
type names map[string]int

// reserve keeps pick from returning some names.
func (ns names) reserve(all ...string) {
	for _, name := range all {
		ns[name] = 1
	}
}

// pick returns a name like s; kind is added if the name is taken.
func (ns names) pick(s, kind string) string {
	name := cmp.Or(identifier(s), kind)
	free := func(s string) bool { return ns[s] == 0 && !slices.Contains(reserved, s) }
	if !free(name) {
		name += "_" + kind
	}
	for base := name; !free(name); {
		ns[base] = max(ns[base], 1) + 1 // suffixes start at 2, also for a reserved name
		name = base + "_" + strconv.Itoa(ns[base])
	}
	ns[name] = 1
	return name
}

// identifier returns s in snake case, starting at its first letter.
func identifier(s string) string {
	var b []byte
	for _, c := range []byte(s) {
		switch {
		case 'a' <= c && c <= 'z':
			b = append(b, c)
		case 'A' <= c && c <= 'Z':
			b = append(b, c-'A'+'a')
		case len(b) == 0:
			continue
		case '0' <= c && c <= '9':
			b = append(b, c)
		case b[len(b)-1] != '_':
			b = append(b, '_')
		}
	}
	return strings.TrimRight(string(b), "_")
}
