package compose

import (
	"slices"
	"strconv"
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

// indexOfArgument returns the position of the argument with a name, or -1.
func indexOfArgument(arguments []part, name string) int {
	return slices.IndexFunc(arguments, func(p part) bool { return p.name == name })
}

// onlyIf returns `value if cond else None`.
func onlyIf(cond, value node) node { return condition{cond, value, word("None")} }
