package compose

import "strings"

// Use is a use of a variable in a Compose file, such as ${TAG:-1}, and what Compose makes of it. As in the shell, its
// word is what follows the operator.
type Use struct {
	Source  string // as it is written
	Name    string
	Op      string // "" | - | :- | + | :+ | ? | :?
	Own     string // the variable's value, or ""
	Value   string // what Compose puts in its place
	Word    string // for + and :+, the Value if the variable is set
	Nested  string // the names of the variables in its word, separated by spaces
	Unset   string // the name of a variable that it needs, and that isn't set; or ""
	Failure string // Compose's error, if that variable is required
}

// isAlternative reports whether the use is ${NAME:+word} or ${NAME+word}, which never has the variable's own value.
func (u Use) isAlternative() bool { return strings.HasSuffix(u.Op, "+") }

// isRequired reports whether the use is ${NAME:?message} or ${NAME?message}.
func (u Use) isRequired() bool { return strings.HasSuffix(u.Op, "?") }

// Substituted is a use of a variable that was replaced with its value, so that no param can change it.
type Substituted struct {
	Use
	Place Place
	Entry string // in a file of variables, the one whose value it is in
}

// Env describes a file of variables that has been read.
type Env struct {
	Names       []string // that it sets, in its order
	Substituted []Substituted
}

// The runes that stand for uses of variables are the last private plane of Unicode.
const firstUse = rune(0x100000)

// MaxUses is the number of runes that can stand for uses.
const MaxUses = 65_534

// UseRune returns the rune that stands for Project.Uses[i] in the strings of Project.Model.
func UseRune(i int) rune { return firstUse + rune(i) }

// UseIndex is the inverse of UseRune.
func UseIndex(r rune) int { return int(r - firstUse) }

// IsUse reports whether a rune is among those that stand for uses.
func IsUse(r rune) bool { return r >= firstUse }
