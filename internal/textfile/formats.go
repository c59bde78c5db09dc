package textfile

import (
	"bytes"
	"fmt"
	"strings"

	"orch/internal/lazyregexp"
)

// bareCR matches a CR that isn't part of a CRLF, unless it ends the text.
var bareCR = lazyregexp.New(`\r[^\r\n]`)

// MendCR is for formats whose parsers understand LF and CRLF, and keep the line endings within a string. It returns
// LF(text) if a CR alone ends a line, and otherwise the text as it is, so that no string changes. quoted matches the
// parts in which a CR doesn't end a line; it is nil if there are none.
func MendCR(text []byte, quoted *lazyregexp.Regexp) []byte {
	rest := text
	if quoted != nil && bytes.IndexByte(text, '\r') >= 0 {
		rest = quoted.ReplaceAll(text, []byte(`$1""`))
	}
	isOneLineWithCR := bytes.HasSuffix(rest, []byte("\r")) && !bytes.Contains(rest, []byte("\n"))
	if bareCR.Match(rest) || isOneLineWithCR {
		return LF(text)
	}
	return text
}

// quotedValue matches a line of a .env file up to the end of its value, if that is in quotes. Its group is the line
// ending before it.
var quotedValue = lazyregexp.New(`(?s)(^|[\r\n])[^#=:\r\n]*[=:][ \t]*(?:"(?:\\.|[^"\\])*"|'[^']*')`)

// Env is like Lenient for a .env file, but keeps CRLF. A quoted value of several lines, such as a key, thus has the
// same bytes as with Compose.
func Env(b []byte) ([]byte, error) {
	text, err := Unmark(b)
	return MendEnv(text), err
}

// MendEnv is MendCR for a .env file.
func MendEnv(text []byte) []byte { return MendCR(text, quotedValue) }

var (
	tabIndent    = lazyregexp.New(`^[ -]*\t`)
	noBreakSpace = lazyregexp.New(`^ *(?:-|(?:- )?[\w.-]+:)?\x{a0}`)
)

// YAMLCause returns an *Error if a syntax error in a decoded text comes from a tab, or from what is pasted along from
// a web page, and otherwise nil. err is from go.yaml.in/yaml/v3, whose scannerc.go reports a tab in one of two ways: as
// any other character that can't start a token, or as a tab, but at the line of the value before it.
func YAMLCause(text []byte, err error) *Error {
	message := err.Error()
	isTab := strings.Contains(message, "found a tab character")
	isToken := strings.Contains(message, "cannot start any token")
	reported := 1 // Errors in the first line have no number.
	_, _ = fmt.Sscanf(message, "yaml: line %d:", &reported)
	n := 0
	for l := range bytes.Lines(text) {
		n++
		if n < reported-1 {
			continue
		}
		hasBadToken := isToken && n == reported
		mayHaveBadTab := isTab && n >= reported
		isNearError := n <= reported+1
		if m := tabIndent.Find(l); m != nil && (hasBadToken || mayHaveBadTab) {
			return &Error{n, len(m), "YAML doesn't allow tabs for indentation: replace them with spaces"}
		}
		if m := noBreakSpace.Find(l); m != nil && isNearError {
			return &Error{n, len(m) - 1, "YAML doesn't read a no-break space (U+00A0) as a space: replace it with one"}
		}
		if hasBadToken && bytes.HasPrefix(l, []byte("```")) {
			return &Error{n, 1, "``` is Markdown, not YAML: remove the line"}
		}
	}
	return nil
}
