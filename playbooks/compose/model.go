package compose

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// A node is an expression of the playbook: one of the types below, or a text, which is a string.
type node any

// word is source text as it is: a name, a number, True.
type word string

// part is an argument, an element of a list, or an entry of a dict.
type part struct {
	name     string // of an argument
	key      node   // of an entry
	value    node
	comments []string // above it
	at       Place
}

type (
	call struct {
		fn    string
		parts []part
		wide  bool // one argument a line, however short
	}
	list []part
	dict []part
	// sum is a | b.
	sum []node
	// condition is `yes if cond else no`.
	condition struct{ cond, yes, no node }
)

// statement is one of the playbook's own: name = value, or only value.
type statement struct {
	comments []string
	name     string
	value    node
	at       Place
	gap      bool // an empty line above it
}

func number(n int) word { return word(strconv.Itoa(n)) }

// texts returns a list of strings.
func texts[T ~string](all []T) list {
	var l list
	for _, s := range all {
		l = append(l, part{value: text(s)})
	}
	return l
}

// unlessEmpty returns nil instead of an empty list or dict, so that with leaves the argument out.
func unlessEmpty[T list | dict](parts T) node {
	if len(parts) == 0 {
		return nil
	}
	return parts
}

// fn returns a call with arguments by position.
func fn(name string, values ...node) *call {
	c := &call{fn: name}
	for _, v := range values {
		c.parts = append(c.parts, part{value: v})
	}
	return c
}

// with adds an argument by name, unless the value is nil.
func (c *call) with(name string, value node) *call {
	if value != nil {
		c.parts = append(c.parts, part{name: name, value: value})
	}
	return c
}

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

// pick returns a name like s; kind is added if the name is taken.
func (ns names) pick(s, kind string) string {
	var b []byte
	for i := range len(s) {
		switch c := s[i]; {
		case 'a' <= c && c <= 'z', '0' <= c && c <= '9' && len(b) > 0:
			b = append(b, c)
		case 'A' <= c && c <= 'Z':
			b = append(b, c|0x20)
		case len(b) > 0 && b[len(b)-1] != '_':
			b = append(b, '_')
		}
	}
	name := cmp.Or(strings.TrimRight(string(b), "_"), kind)
	free := func(s string) bool { return ns[s] == 0 && !slices.Contains(reserved, s) }
	if !free(name) {
		name += "_" + kind
	}
	for base := name; !free(name); {
		ns[base] = max(ns[base], 1) + 1
		name = base + "_" + strconv.Itoa(ns[base])
	}
	ns[name] = 1
	return name
}
