package analysis

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// Span is a range of bytes in a text.
type Span struct{ Start, End int }

// has reports whether an offset is in s or at one of its ends.
func (s Span) has(offset int) bool { return s.Start <= offset && offset <= s.End }

type kind byte

const (
	word   kind = iota // a name, keyword or number
	quoted             // a string, which may lack its end
	symbol             // an operator or bracket
)

type token struct {
	Span
	kind kind
	text string
}

func (t token) is(symbols string) bool { return t.kind == symbol && strings.Contains(symbols, t.text) }

// inner returns the content of a string, without its quotes.
func (t token) inner() Span {
	s := Span{t.Start, t.End}
	s.Start += strings.IndexAny(t.text, `"'`)
	quote := t.text[s.Start-t.Start:]
	n := 1
	if len(quote) >= 3 && quote[0] == quote[1] && quote[1] == quote[2] {
		n = 3
	}
	if len(quote) >= 2*n && strings.HasSuffix(quote, quote[:n]) {
		s.End -= n
	}
	s.Start += n
	return s
}

// statement is a simple statement or the head of a compound one.
type statement struct {
	tokens []token
	indent int // of its first line, in bytes
}

// scan splits a text into statements and comments. If broken is true, brackets may lack their end:
// then a word at the start of a line ends all brackets.
func scan(text string, broken bool) (all []statement, comments []Span) {
	var open *statement
	depth, lineStart, fresh := 0, 0, true
	add := func(t token) {
		if open == nil {
			all = append(all, statement{indent: t.Start - lineStart})
			open = &all[len(all)-1]
		}
		open.tokens = append(open.tokens, t)
	}
	for i := 0; i < len(text); {
		r, size := utf8.DecodeRuneInString(text[i:])
		end := i + size
		switch {
		case r == '\n':
			if depth == 0 {
				open = nil
			}
			lineStart, fresh = end, true
			i = end
			continue
		case r == '\\' || unicode.IsSpace(r):
			if r == '\\' && end < len(text) && text[end] == '\n' {
				end++
				lineStart = end
			}
			i = end
			continue
		case r == '#':
			comment, _, _ := strings.Cut(text[i:], "\n")
			end = i + len(comment)
			comments = append(comments, Span{i, end})
			i = end
			continue
		case isQuote(text[i:]):
			end = i + quotedLength(text[i:])
			add(token{Span{i, end}, quoted, text[i:end]})
		case isWord(r):
			for end < len(text) {
				next, size := utf8.DecodeRuneInString(text[end:])
				if !isWord(next) {
					break
				}
				end += size
			}
			if broken && fresh && i == lineStart && !unicode.IsDigit(r) {
				depth, open = 0, nil
			}
			add(token{Span{i, end}, word, text[i:end]})
		default:
			switch r {
			case '(', '[', '{':
				depth++
			case ')', ']', '}':
				depth = max(depth-1, 0)
			}
			if end < len(text) && text[end] == '=' && strings.ContainsRune("=!<>+-*/%&|^", r) {
				end++
			}
			add(token{Span{i, end}, symbol, text[i:end]})
			if r == ';' && depth == 0 {
				open = nil
			}
		}
		fresh = false
		i = end
	}
	return all, comments
}

func isWord(r rune) bool { return r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r) }

// isQuote reports whether a text starts with a string, such as r"x".
func isQuote(text string) bool {
	text = strings.TrimLeft(text[:min(len(text), 3)], "rb")
	return strings.HasPrefix(text, `"`) || strings.HasPrefix(text, "'")
}

// quotedLength returns the length of the string that a text starts with. A string of
// one line ends with its line at the latest.
func quotedLength(text string) int {
	at := strings.IndexAny(text, `"'`)
	quote := text[at : at+1]
	if triple := strings.Repeat(quote, 3); strings.HasPrefix(text[at:], triple) {
		quote = triple
	}
	for i := at + len(quote); i < len(text); i++ {
		switch {
		case text[i] == '\\':
			i++
		case strings.HasPrefix(text[i:], quote):
			return i + len(quote)
		case text[i] == '\n' && len(quote) == 1:
			return i
		}
	}
	return len(text)
}
