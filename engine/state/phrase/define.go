package phrase

import (
	"fmt"
	"time"

	"orch/engine/api"
)

// How codes are declared. For example, with1[string]("node_down", "node %s is down") registers a wording, and returns a
// function. Calling that with "a" builds a phrase with the code and the argument, which Text renders as "node a is
// down".

// wording is how the phrases of one code read.
type wording struct {
	// formats has a format of package fmt, and optionally a second one for the plural. Their operands are strings: the
	// arguments, followed by the parts in words.
	formats     []string
	args, parts int
	durations   uint8 // bit i is set if argument i is a duration
}

// wordings has all codes. It doesn't change once the package is initialized.
var wordings = map[string]wording{}

// operand is what a phrase may hold. Other phrases come last.
type operand interface {
	string | int | int32 | uint32 | uint64 | float64 | time.Duration | *api.Phrase
}

// with0 declares a code without operands, and returns its phrase. with1 to with4 declare a code with that many
// operands, and return the function that builds its phrases.
func with0(code string, formats ...string) *api.Phrase {
	define(code, formats)
	return build(code)
}

func with1[A operand](code string, formats ...string) func(A) *api.Phrase {
	define(code, formats, *new(A))
	return func(a A) *api.Phrase { return build(code, a) }
}

func with2[A, B operand](code string, formats ...string) func(A, B) *api.Phrase {
	define(code, formats, *new(A), *new(B))
	return func(a A, b B) *api.Phrase { return build(code, a, b) }
}

func with3[A, B, C operand](code string, formats ...string) func(A, B, C) *api.Phrase {
	define(code, formats, *new(A), *new(B), *new(C))
	return func(a A, b B, c C) *api.Phrase { return build(code, a, b, c) }
}

func with4[A, B, C, D operand](code string, formats ...string) func(A, B, C, D) *api.Phrase {
	define(code, formats, *new(A), *new(B), *new(C), *new(D))
	return func(a A, b B, c C, d D) *api.Phrase { return build(code, a, b, c, d) }
}

// define registers the wording of a code. The operands are zero values, of which only the types matter.
func define(code string, formats []string, operands ...any) {
	if _, taken := wordings[code]; taken {
		panic("phrase: code " + code + " is declared twice")
	}
	w := wording{formats: formats}
	for _, o := range operands {
		switch _, isPart := o.(*api.Phrase); {
		case isPart:
			w.parts++
		case w.parts > 0:
			panic("phrase: code " + code + " has an argument after a phrase")
		default:
			if _, ok := o.(time.Duration); ok {
				w.durations |= 1 << w.args
			}
			w.args++
		}
	}
	wordings[code] = w
}

// build returns a phrase. The operands that are phrases become its parts, and the others its arguments, as text.
func build(code string, operands ...any) *api.Phrase {
	p := &api.Phrase{Code: code}
	for _, o := range operands {
		switch o := o.(type) {
		case *api.Phrase:
			if o == nil {
				o = &api.Phrase{} // a list in a message can't hold nil
			}
			p.Parts = append(p.Parts, o)
		case string:
			p.Args = append(p.Args, o)
		default:
			p.Args = append(p.Args, fmt.Sprint(o))
		}
	}
	return p
}
