package formats

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"orch/internal/lazyregexp"
	"orch/internal/textfile"
)

var (
	quotedCell = lazyregexp.New(`"[^"]*"`)
	// separatorLine is the first line by which a file tells Excel its separator.
	separatorLine = lazyregexp.New(`^"?sep=([,;|\t])"?\r?\n`)
)

// CSV decodes a text whose first line names the columns. It returns one
// map[string]any of strings for each further line. The separator is a comma, or a
// semicolon or a tab if the first line has those and no comma.
func CSV(text []byte) ([]any, error) {
	text, err := decoded(text, func(text []byte) []byte { return textfile.MendCR(text, quotedCell) })
	if err != nil {
		return nil, err
	}
	text, separator := detectSeparator(text)
	r := csv.NewReader(bytes.NewReader(text))
	r.Comma = separator
	r.FieldsPerRecord = -1 // the loop checks the number of fields, with a better message
	var columns []string
	headerLine := 0
	all := []any{}
	for {
		row, err := r.Read()
		var parse *csv.ParseError
		switch {
		case errors.Is(err, io.EOF):
			return all, nil
		case errors.As(err, &parse):
			return nil, fmt.Errorf("line %d: %w: put a value with a quote or a %q in quotes, with no space around "+
				"them, and double the quotes within it", parse.Line, parse.Err, separator)
		case err != nil:
			return nil, err
		}
		line, _ := r.FieldPos(0)
		switch {
		case columns == nil:
			columns = row
			headerLine = line
			if err := checkColumns(columns); err != nil {
				return nil, fmt.Errorf("line %d: %w", line, err)
			}
		case len(row) == len(columns):
			m := make(map[string]any, len(row))
			for i, value := range row {
				m[columns[i]] = value
			}
			all = append(all, m)
		case len(row) == 1 && strings.TrimSpace(row[0]) == "":
			continue // a line of spaces is as good as an empty one
		default:
			return nil, fmt.Errorf("line %d: wrong number of fields: it has %d, separated by %q, but line %d, which "+
				"must name the columns, has %d%s", line, len(row), separator, headerLine, len(columns),
				separatorHint(columns, separator))
		}
	}
}

// detectSeparator returns a text's separator, and the text without the line that names it. Lines keep their numbers.
func detectSeparator(text []byte) ([]byte, rune) {
	if m := separatorLine.FindSubmatch(text); m != nil {
		return text[len(m[0])-1:], rune(m[1][0])
	}
	header, rows, _ := bytes.Cut(bytes.TrimLeft(quotedCell.ReplaceAll(text, []byte(`""`)), "\r\n"), []byte("\n"))
	for _, separator := range ",;\t" {
		// Unless the rows have it, too, a semicolon or a tab is part of the only column's name.
		if bytes.ContainsRune(header, separator) && (separator == ',' || bytes.ContainsRune(rows, separator)) {
			return text, separator
		}
	}
	return text, ','
}

// separatorHint says how to choose semicolons, if the names of the columns have both them and commas.
func separatorHint(columns []string, separator rune) string {
	if separator != ',' || !strings.Contains(strings.Join(columns, ""), ";") {
		return ""
	}
	return "; if semicolons separate the columns, start the file with the line sep=;"
}

func checkColumns(columns []string) error {
	for i, name := range columns {
		if !slices.Contains(columns[:i], name) {
			continue
		}
		if name == "" {
			return errors.New("several columns have no name: remove empty columns, and any rows above the names")
		}
		return fmt.Errorf("two columns are named %q", name)
	}
	return nil
}
