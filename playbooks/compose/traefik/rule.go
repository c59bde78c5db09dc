package traefik

import (
	"cmp"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Traefik's rules and constraints are Go expressions (pkg/rules/parser.go). The matchers are in
// pkg/muxer/http/matcher.go, and those of version 2, which take several values, in matcher_v2.go.

// maxAlternatives limits how many alternatives a rule may expand to.
const maxAlternatives = 100

// alternative is one way to match a rule. If it can't describe a condition, it covers more requests than really
// match, so that a router's guards are never overlooked.
type alternative struct {
	host    string // "": any that fits the pattern
	pattern string // a wildcard or regular expression for the hostname
	path    string
	isExact bool     // the path is no prefix
	clients []string // addresses and networks
	other   string   // a condition that routes lack, so fewer requests match
}

var errSyntax = errors.New("its rule is invalid")

// readRule reads a rule such as Host(`a.example`) && (PathPrefix(`/b`) || PathPrefix(`/c`)).
func readRule(rule string) ([]alternative, error) {
	e, err := parser.ParseExpr(strings.TrimSpace(rule))
	if err != nil {
		return nil, errSyntax
	}
	return alternatives(e)
}

// alternatives expands a rule into its disjunctive normal form, which has at least one alternative.
func alternatives(e ast.Expr) ([]alternative, error) {
	switch e := ast.Unparen(e).(type) {
	case *ast.UnaryExpr:
		if e.Op == token.NOT {
			return []alternative{{other: "a negation"}}, nil
		}
	case *ast.CallExpr:
		if name, values, ok := matcher(e); ok {
			return matcherAlternatives(name, values), nil
		}
	case *ast.BinaryExpr:
		left, err := alternatives(e.X)
		if err != nil {
			return nil, err
		}
		right, err := alternatives(e.Y)
		if err != nil {
			return nil, err
		}
		switch e.Op {
		case token.LOR:
			return eitherOf(left, right), nil
		case token.LAND:
			return bothOf(left, right), nil
		}
	}
	return nil, errSyntax
}

// eitherOf returns the alternatives of left || right.
func eitherOf(left, right []alternative) []alternative {
	// A path has only one route, so ClientIP(`a`) || ClientIP(`b`) has to become one allow list.
	if isOnlyClients(left) && isOnlyClients(right) {
		return []alternative{{clients: slices.Concat(left[0].clients, right[0].clients)}}
	}
	if len(left)+len(right) > maxAlternatives {
		return []alternative{{other: "too many alternatives"}}
	}
	return append(left, right...)
}

// bothOf returns the alternatives of left && right.
func bothOf(left, right []alternative) (all []alternative) {
	if len(left)*len(right) > maxAlternatives {
		return []alternative{{other: "too many alternatives"}}
	}
	for _, a := range left {
		for _, b := range right {
			all = append(all, a.and(b))
		}
	}
	return all
}

func isOnlyClients(all []alternative) bool {
	a := all[0]
	hasOtherConditions := a.host != "" || a.path != "" || a.other != ""
	return len(all) == 1 && a.clients != nil && !hasOtherConditions
}

func (a alternative) and(b alternative) alternative {
	both := alternative{
		host: cmp.Or(a.host, b.host), pattern: cmp.Or(a.pattern, b.pattern), path: a.path, isExact: a.isExact,
		clients: slices.Concat(a.clients, b.clients), other: cmp.Or(a.other, b.other),
	}
	if a.path == "" {
		both.path, both.isExact = b.path, b.isExact
	}
	hasTwoHosts := a.host != "" && b.host != ""
	hasTwoPaths := a.path != "" && b.path != ""
	hasTwoClientLists := a.clients != nil && b.clients != nil
	if hasTwoHosts || hasTwoPaths || hasTwoClientLists {
		both.other = cmp.Or(both.other, "two conditions of the same kind")
	}
	return both
}

// matcher reads a call such as Host(`a`, `b`).
func matcher(call *ast.CallExpr) (name string, values []string, ok bool) {
	id, ok := call.Fun.(*ast.Ident)
	if !ok || len(call.Args) == 0 {
		return "", nil, false
	}
	for _, arg := range call.Args {
		literal, ok := arg.(*ast.BasicLit)
		if !ok || literal.Kind != token.STRING {
			return "", nil, false
		}
		value, err := strconv.Unquote(literal.Value)
		if err != nil || strings.Contains(literal.Value, `\U`) { // the escape could spell a variable's rune
			return "", nil, false
		}
		values = append(values, value)
	}
	return id.Name, values, true
}

// matcherAlternatives returns an alternative for each value of a matcher, except that ClientIP's form one list.
func matcherAlternatives(name string, values []string) (all []alternative) {
	kind := strings.ToLower(name)
	if kind == "clientip" {
		return []alternative{{clients: values}}
	}
	isHost := kind == "host" || kind == "hostheader"
	isPath := kind == "path" || kind == "pathprefix"
	for _, v := range values {
		switch {
		case v == "": // it gets a hostname that no site has, so that it competes with no other router
			all = append(all, alternative{host: "invalid.", other: "an empty " + name})
		case kind == "hostregexp":
			all = append(all, alternative{pattern: v, other: name})
		case isHost && strings.HasPrefix(v, "*"): // hostFilter reads it as a template
			all = append(all, alternative{pattern: "{any}" + v[1:], other: "a wildcard"})
		case isHost:
			all = append(all, alternative{host: v})
		case isPath && strings.Contains(v, "{"): // /users/{id} may match anything that starts with /users/
			before, _, _ := strings.Cut(v, "{")
			all = append(all, alternative{path: before, other: "a pattern in " + name})
		case isPath:
			all = append(all, alternative{path: v, isExact: kind == "path"})
		default:
			return []alternative{{other: name}}
		}
	}
	return all
}

// hostFilter returns a test that passes every hostname that HostRegexp may match. The pattern is a regular expression
// in version 3, and a template such as {name:[a-z]+}.example.com in version 2.
func hostFilter(pattern string) func(host string) bool {
	re, err := regexp.Compile("(?i)" + pattern)
	end := strings.LastIndex(pattern, "}")
	suffix := strings.ToLower(pattern[end+1:])
	return func(host string) bool {
		if strings.Contains(host+pattern, "${") {
			return true // a variable without a value may be anything
		}
		if strings.HasSuffix(host, suffix) {
			return true // it has the text after a template's last placeholder
		}
		if err != nil {
			isTemplate := end >= 0
			return !isTemplate // a pattern that can't be read in either way may match anything
		}
		return re.MatchString(host)
	}
}

// meets evaluates the constraints of a provider for a container's labels (pkg/provider/constraints).
func meets(e ast.Expr, labels map[string]string) (met, valid bool) {
	switch e := ast.Unparen(e).(type) {
	case *ast.UnaryExpr:
		met, valid = meets(e.X, labels)
		return !met, valid && e.Op == token.NOT
	case *ast.BinaryExpr:
		left, leftValid := meets(e.X, labels)
		right, rightValid := meets(e.Y, labels)
		if e.Op == token.LAND {
			return left && right, leftValid && rightValid
		}
		return left || right, leftValid && rightValid && e.Op == token.LOR
	case *ast.CallExpr:
		switch name, values, _ := matcher(e); {
		case name == "Label" && len(values) == 2:
			return labels[values[0]] == values[1], true
		case name == "LabelRegex" && len(values) == 2:
			met, _ = regexp.MatchString(values[1], labels[values[0]])
			return met, true
		}
	}
	return false, false
}
