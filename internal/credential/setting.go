package credential

import (
	"strconv"
	"strings"

	"orch/internal/lazyregexp"
)

// maxContext is how many bytes before and after a name are read. A minified file is one long line.
const maxContext = 1024

// These match what stands between the name of a setting and its value.
var (
	// As in env files, INI, TOML, JSON, PHP and YAML, where the value may be a block on the next line.
	assignment   = lazyregexp.New(`^["']?\]?[ \t]*(:[ \t]+[|>][+-]?\n|=>|:=|=|:)[ \t]*`)
	nextArgument = lazyregexp.New(`^["'][ \t]*,\s*`)                // define('DB_PASSWORD', 'x')
	valueField   = lazyregexp.New(`^["']?,?\s+"?value"?[=:][ \t]*`) // <add key="password" value="x"/>
)

var (
	quoted       = lazyregexp.New(`^("(\\.|[^"\\\n])*"|'(\\.|[^'\\\n])*')`)
	longToken    = lazyregexp.New(`^["']([\w+/=.~\\-]{512,})$`)
	elementText  = lazyregexp.New(`^"?>\s*(?:<!\[CDATA\[)?([^<\n]+?)(?:\]\]>)?\s*</`)
	functionCall = lazyregexp.New(`^[a-z][\w.]*[(\[]($|["')$])`)
	comment      = lazyregexp.New(`[ \t]+#.*`)
)

// valuesOf returns the readings of the value that a name is given, if any. before and after are the text around the
// name. In source code, only strings count, as anything else is an expression.
func valuesOf(before, after string, isCode bool) []string {
	before = before[max(0, len(before)-maxContext):]
	before = strings.TrimSpace(before[strings.LastIndexByte(before, '\n')+1:])
	after = after[:min(len(after), maxContext)]
	startsLine := before == "" || before == "-" || before == "export"

	if strings.LastIndex(before, "${") > strings.LastIndex(before, "}") {
		return nil // a reference, as in ${PASSWORD:?}
	}
	if strings.HasPrefix(after, " :'") {
		return nil // a variable of psql
	}
	if !isCode && strings.Contains(after, "</") {
		if element := elementText.FindStringSubmatch(after); element != nil {
			return element[1:]
		}
	}
	for _, separator := range []*lazyregexp.Regexp{valueField, assignment} {
		if between := separator.FindString(after); between != "" {
			return readValue(after[len(between):], startsLine, isCode)
		}
	}
	if between := nextArgument.FindString(after); between != "" {
		if isFirstArgument := strings.HasSuffix(strings.TrimRight(before, `"' `), "("); isFirstArgument {
			return readString(after[len(between):])
		}
		return nil // an element of a list
	}
	return readDirective(after, startsLine && !isCode)
}

// readDirective reads a value that only spaces separate from its name, as in Redis's `requirepass x` or in SQL's
// `PASSWORD 'x'`. Without quotes, it must be all that is left of the line, or any sentence would match.
func readDirective(after string, mayBeBare bool) []string {
	rest := strings.TrimLeft(after, " \t")
	if rest == after {
		return nil
	}
	if values := readString(rest); values != nil {
		return values
	}
	if !mayBeBare {
		return nil
	}
	if fields := strings.Fields(restOfLine(rest)); len(fields) == 1 {
		return []string{strings.TrimSuffix(fields[0], ";")}
	}
	return nil
}

// readValue reads the value at the start of a text. Formats differ in where a value without quotes ends, so a setting
// that starts its line has two readings.
func readValue(text string, startsLine, isCode bool) []string {
	if values := readString(text); values != nil {
		return values
	}
	if isCode || functionCall.MatchString(text) {
		return nil
	}
	values := []string{firstWord(text)}
	if startsLine {
		values = append(values, strings.TrimRight(restOfLine(text), ",;"))
	}
	return values
}

// firstWord returns a text up to the first character that ends an unquoted value in any format.
func firstWord(text string) string {
	if end := strings.IndexAny(text, " \t\n;,&\"'}"); end >= 0 {
		return text[:end]
	}
	return text
}

// readString returns the quoted string at the start of a text, with its escapes and without them, or nil.
func readString(text string) []string {
	literal := quoted.FindString(text)
	if literal == "" {
		// A long token ends beyond maxContext. Its beginning is enough to make its file private.
		if start := longToken.FindStringSubmatch(text); start != nil {
			return start[1:]
		}
		return nil
	}
	written := literal[1 : len(literal)-1]
	if meant, err := strconv.Unquote(literal); err == nil && meant != written {
		return []string{written, meant}
	}
	return []string{written}
}

// restOfLine returns the first line of a text without its comment.
func restOfLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return strings.TrimSpace(comment.ReplaceAllString(line, ""))
}
