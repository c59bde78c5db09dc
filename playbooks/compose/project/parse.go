package project

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"orch/internal/lazyregexp"
	"orch/internal/textfile"
	"orch/playbooks/compose"
)

// parseFile returns the mapping at the top of a Compose file.
func parseFile(name string, text []byte) (*yaml.Node, error) {
	var document yaml.Node
	if err := yaml.Unmarshal(text, &document); err != nil {
		if cause := textfile.YAMLCause(text, err); cause != nil {
			return nil, textError(name, cause)
		}
		if alias := unknownAlias(text, err); alias != nil {
			return nil, textError(name, alias)
		}
		if quote := unclosedQuote(text, err); quote != nil {
			return nil, textError(name, quote)
		}
		return nil, syntaxError(name, err)
	}
	if len(document.Content) == 0 {
		return nil, textError(name, &textfile.Error{Text: "the file is empty"})
	}
	root := document.Content[0]
	if root.Kind != yaml.MappingNode {
		return nil, textError(name, &textfile.Error{Line: 1, Text: "a Compose file starts with keys such as services:"})
	}
	return root, nil
}

// textError returns an error in the way that a file was saved, with its place.
func textError(name string, err *textfile.Error) error {
	at := compose.Place{File: name, Line: err.Line, Col: err.Col}
	return &compose.Error{Problems: []compose.Note{{Place: at, Text: err.Text}}}
}

var unknownAnchor = lazyregexp.New(`unknown anchor '(.*)' referenced`)

// unknownAlias returns the place of the alias that an error of the YAML parser is about, or nil. That error has no
// line, and it repeats the alias, which may be a password that starts with an asterisk.
func unknownAlias(text []byte, err error) *textfile.Error {
	anchor := unknownAnchor.FindStringSubmatch(err.Error())
	if anchor == nil {
		return nil
	}
	beforeAlias := regexp.MustCompile(`^([^#]*?)\*` + regexp.QuoteMeta(anchor[1]) + `($|[^\w-])`)
	for i, line := range strings.Split(string(text), "\n") {
		if match := beforeAlias.FindStringSubmatch(line); match != nil {
			return &textfile.Error{
				Line: i + 1, Col: utf8.RuneCountInString(match[1]) + 1,
				Text: "unknown anchor: define it with & further up, or if this is a plain value, put it in quotes",
			}
		}
	}
	return nil
}

// The parser only has this error inside a quoted value (yaml_parser_scan_flow_scalar in its scannerc.go).
const endInQuotes = "found unexpected end of stream"

const unclosedQuoteAdvice = "a quoted value is never closed; add the missing quote"

// maxQuoteTrials limits how often unclosedQuote parses a file.
const maxQuoteTrials = 20

// openQuote matches a line that ends inside a quoted value, apart from a closing bracket. Its groups are the line up to
// the quote, and the quoted part.
var openQuote = lazyregexp.New(`^([^#]*?[\s\[{,])("[^"]*?|'[^']*?)[\]}]?\s*$`)

// unclosedQuote returns the place of a quote that a later one seems to close, or nil. The parser then reports something
// else, at another line. A value may span lines, so a quote only counts if closing it makes the file valid.
func unclosedQuote(text []byte, err error) *textfile.Error {
	if strings.Contains(err.Error(), endInQuotes) {
		return nil // the parser has the right line
	}
	lines := strings.Split(string(text), "\n")
	trials := 0
	for i, line := range lines {
		match := openQuote.FindStringSubmatch(line)
		if match == nil {
			continue
		}
		trials++
		if trials > maxQuoteTrials {
			return nil
		}
		before, value := match[1], match[2]
		closed := slices.Clone(lines)
		closed[i] = before + value + value[:1] + strings.TrimPrefix(line, before+value)
		if yaml.Unmarshal([]byte(strings.Join(closed, "\n")), new(yaml.Node)) == nil {
			return &textfile.Error{Line: i + 1, Col: utf8.RuneCountInString(before) + 1, Text: unclosedQuoteAdvice}
		}
	}
	return nil
}

// duplicateKey matches compose-go's error for a repeated key. Of two line numbers in a row, the first is only where the
// document starts.
var duplicateKey = lazyregexp.New(
	`failed to parse (.*): yaml: .*\s+(?:line \d+: )?line (\d+): (mapping key (".*") already defined at line \d+)`)

// duplicateKeyError returns an error of compose-go with its place in the project in dir, or nil if it isn't about a
// repeated key.
func duplicateKeyError(dir string, err error) error {
	match := duplicateKey.FindStringSubmatch(err.Error())
	if match == nil {
		return nil
	}
	file := nameIn(dir, match[1])
	line, _ := strconv.Atoi(match[2])
	text := match[3]
	if key := match[4]; key == `"<<"` {
		text += ": to merge several anchors, write <<: [*a, *b]"
	}
	return textError(file, &textfile.Error{Line: line, Text: text})
}

var yamlLine = lazyregexp.New(`line ([0-9]+): (.*)`)

// syntaxError returns an error of the YAML parser with its place.
func syntaxError(name string, err error) error {
	place := compose.Place{File: name}
	text := strings.TrimPrefix(err.Error(), "yaml: ")
	if m := yamlLine.FindStringSubmatch(text); m != nil {
		place.Line, _ = strconv.Atoi(m[1])
		text = m[2]
	}
	if text == endInQuotes {
		text += ": " + unclosedQuoteAdvice
	}
	return &compose.Error{Problems: []compose.Note{{Place: place, Text: text}}}
}
