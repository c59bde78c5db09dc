package formats

import (
	"errors"
	"fmt"
	"strings"

	"orch/internal/lazyregexp"
	"orch/internal/textfile"
)

var envName = lazyregexp.New(`^[A-Za-z_][A-Za-z0-9_.-]*$`)

// Env decodes the lines NAME=VALUE of a .env file. Values may be quoted: 'as it is',
// or "with \n, \t, \" and \\". Variables in values are not expanded.
func Env(text []byte) (map[string]any, error) {
	text, err := decoded(text, textfile.MendEnv)
	if err != nil {
		return nil, err
	}
	all := map[string]any{}
	for i, line := range strings.Split(string(text), "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		name, value, ok := strings.Cut(line, "=")
		if rest, exported := strings.CutPrefix(name, "export "); exported {
			name = rest
		}
		name = strings.TrimSpace(name)
		var err error
		switch _, twice := all[name]; {
		case !ok:
			err = errors.New("want NAME=VALUE")
		case !envName.MatchString(name):
			err = fmt.Errorf("%q can't be the name of a variable", name)
		case twice:
			err = fmt.Errorf("%s is set twice", name)
		default:
			all[name], err = envValue(value)
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
	}
	return all, nil
}

// envValue returns a value without its quotes and the comment after it.
func envValue(s string) (string, error) {
	quoted := strings.TrimSpace(s)
	if !strings.HasPrefix(quoted, `"`) && !strings.HasPrefix(quoted, "'") {
		for _, comment := range []string{" #", "\t#"} {
			s, _, _ = strings.Cut(s, comment)
		}
		return strings.TrimSpace(s), nil
	}
	s = quoted
	quote := s[0]
	var b strings.Builder
	for i := 1; i < len(s); i++ {
		switch {
		case s[i] == quote:
			if rest := strings.TrimSpace(s[i+1:]); rest != "" && rest[0] != '#' {
				return "", errors.New("unexpected text after the closing quote")
			}
			return b.String(), nil
		case s[i] == '\\' && quote == '"' && i+1 < len(s):
			i++
			b.WriteString(unescaped(s[i]))
		default:
			b.WriteByte(s[i])
		}
	}
	return "", errors.New(`the quote is not closed on this line; write \n in double quotes for a line break`)
}

// unescaped returns what a backslash and c stand for in double quotes.
func unescaped(c byte) string {
	switch c {
	case 'n':
		return "\n"
	case 'r':
		return "\r"
	case 't':
		return "\t"
	case '"', '\\', '$':
		return string(c)
	}
	return string([]byte{'\\', c})
}
