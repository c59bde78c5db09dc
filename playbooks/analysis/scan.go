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
	s := &scanner{text: text, broken: broken, awaitsFirstToken: true}
	for i := 0; i < len(text); {
		i = s.scanAt(i)
	}
	return s.statements, s.comments
}

// scanner is a call of scan in progress.
type scanner struct {
	text   string
	broken bool

	depth            int  // of brackets
	lineStart        int  // offset of the current line
	awaitsFirstToken bool // there was no token since the last newline, not counting escaped ones
	inStatement      bool // the next token continues the last statement

	statements []statement
	comments   []Span
}

// scanAt reads the token, comment or space at an offset, and returns where that ends.
func (s *scanner) scanAt(i int) (end int) {
	rest := s.text[i:]
	r, size := utf8.DecodeRuneInString(rest)
	switch {
	case r == '\n':
		if s.depth == 0 {
			s.inStatement = false
		}
		s.awaitsFirstToken = true
		s.lineStart = i + 1
		return s.lineStart
	case strings.HasPrefix(rest, "\\\n"): // the statement continues on the next line
		s.lineStart = i + 2
		return s.lineStart
	case r == '\\' || unicode.IsSpace(r):
		return i + size
	case r == '#':
		comment, _, _ := strings.Cut(rest, "\n")
		s.comments = append(s.comments, Span{i, i + len(comment)})
		return i + len(comment)
	case isQuote(rest):
		return s.add(quoted, i, quotedLength(rest))
	case isWord(r):
		// Without this, a bracket that has just been typed would swallow the rest of the file.
		isUnindented := s.awaitsFirstToken && i == s.lineStart
		if s.broken && isUnindented && !unicode.IsDigit(r) {
			s.depth = 0
			s.inStatement = false
		}
		afterWord := strings.TrimLeftFunc(rest, isWord)
		return s.add(word, i, len(rest)-len(afterWord))
	}
	return s.addSymbol(r, i, size)
}

func (s *scanner) addSymbol(r rune, start, length int) (end int) {
	switch r {
	case '(', '[', '{':
		s.depth++
	case ')', ']', '}':
		s.depth = max(s.depth-1, 0)
	}
	if strings.HasPrefix(s.text[start+length:], "=") && strings.ContainsRune("=!<>+-*/%&|^", r) {
		length++ // an operator such as == or +=
	}
	end = s.add(symbol, start, length)
	if r == ';' && s.depth == 0 {
		s.inStatement = false
	}
	return end
}

// add appends a token to the current statement, or starts one with it.
func (s *scanner) add(k kind, start, length int) (end int) {
	if !s.inStatement {
		s.statements = append(s.statements, statement{indent: start - s.lineStart})
		s.inStatement = true
	}
	s.awaitsFirstToken = false
	end = start + length
	current := &s.statements[len(s.statements)-1]
	current.tokens = append(current.tokens, token{Span{start, end}, k, s.text[start:end]})
	return end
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
