package credential

import (
	"strings"

	"orch/internal/lazyregexp"
)

var (
	itemPrefix      = lazyregexp.New(`^\s*(-\s+)+`)
	settingPrefix   = lazyregexp.New(`^\s*(export\s+)?["']?[\w.-]+["']?\s*[=:]\s*`)
	directivePrefix = lazyregexp.New(`^\s*\w[\w.-]*[ \t]+`)
	// stringInLine matches a string in its second group. If it is a name, the first or the third group matches, too.
	stringInLine = lazyregexp.New(`(define\(\s*)?("(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*')(\]?\s*[:=])?`)
	// flowKey matches a key in YAML's {name: value}.
	flowKey = lazyregexp.New(`^[\w.-]+:(\s+|$)`)
)

// Values returns the values in a text, whatever their names. It reads lines such as NAME=value, `name: value` and
// `name value`, quoted strings, list items, and lines that are a single word, as in a private key.
func Values(text string) (values []string) {
	for line := range strings.Lines(decode(text)) {
		if prefix := itemPrefix.FindString(line); prefix != "" {
			line = line[len(prefix):]
			if !flowKey.MatchString(line) {
				values = append(values, readRest(line)...)
			}
		}
		values = append(values, lineValues(line)...)
		values = append(values, stringValues(line)...)
		values = append(values, bareItems(line)...)
	}
	return values
}

// lineValues returns the readings of a line that has one value.
func lineValues(line string) []string {
	prefix := settingPrefix.FindString(line)
	value := line[len(prefix):]
	isSetting := prefix != "" && !strings.HasPrefix(value, "//")       // not a URL
	isPadding := strings.Trim(value, "=\n") == "" && looksRandom(line) // of Base64
	if isSetting && !isPadding {
		return readRest(value)
	}
	if fields := strings.Fields(line); len(fields) == 1 {
		return fields
	}
	if name := directivePrefix.FindString(line); name != "" {
		return readRest(strings.TrimSuffix(restOfLine(line[len(name):]), ";"))
	}
	return nil
}

// readRest reads a value that is in quotes or takes the rest of its line.
func readRest(text string) []string {
	if readings := readString(text); readings != nil {
		return readings
	}
	return []string{restOfLine(text)}
}

// stringValues returns the quoted strings of a line that aren't names.
func stringValues(line string) (values []string) {
	for _, match := range stringInLine.FindAllStringSubmatch(line, -1) {
		if isName := match[1] != "" || match[3] != ""; !isName {
			values = append(values, readString(match[2])...)
		}
	}
	return values
}

// bareItems returns the items without quotes in a line of a list, such as [a, b] or {name: a}.
func bareItems(line string) (items []string) {
	const separators = "[]{},"
	line = restOfLine(line)
	isSection := strings.HasPrefix(line, "[") && !strings.Contains(line, ",") // of INI or TOML
	if isSection || strings.HasPrefix(line, "#") || !strings.ContainsAny(line, separators) {
		return nil
	}
	line = line[len(settingPrefix.FindString(line)):]
	isSeparator := func(r rune) bool { return strings.ContainsRune(separators, r) }
	for item := range strings.FieldsFuncSeq(line, isSeparator) {
		if !strings.ContainsAny(item, `"'`) {
			items = append(items, flowKey.ReplaceAllString(strings.TrimSpace(item), ""))
		}
	}
	return items
}
