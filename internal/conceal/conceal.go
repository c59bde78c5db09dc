// Package conceal replaces private values in free text, such as a program's error. It goes by what the values are, and
// never by their names.
package conceal

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

const (
	// Ellipsis must mark each place where a text is truncated, so that Conceal finds a value that was cut.
	Ellipsis = "…"
	// minValue is the length in bytes of the shortest value that is concealed. Shorter ones occur by chance, and a
	// placeholder within a known word would reveal them.
	minValue = 4
)

// Concealer replaces values with placeholders. Conceal may be called concurrently, unless something is being added.
type Concealer struct {
	// MinWord is the length in bytes of the shortest ordinary word that counts as a part of a source.
	MinWord int
	// Public has the names that a text may show although they are part of a source.
	Public string

	values, sources []private
}

// private is a text, and the placeholder that stands for it.
type private struct{ text, placeholder string }

// AddValue makes Conceal replace a value and each of its lines. If one is added twice, the later placeholder counts.
func (c *Concealer) AddValue(value, placeholder string) {
	for _, form := range forms(value) {
		c.values = append(c.values, private{form, placeholder})
	}
}

// AddSource makes Conceal replace the parts of a text, because a program may parse a URL or a file, and print what it
// has found in its own way.
func (c *Concealer) AddSource(text, placeholder string) {
	if unescaped, err := url.PathUnescape(text); err == nil && unescaped != text {
		text += "\n" + unescaped
	}
	c.sources = append(c.sources, private{"\n" + text + "\n", placeholder})
}

// Conceal returns a text with placeholders instead of what is private. Placeholders in it stay as they are.
func (c *Concealer) Conceal(text string) string {
	if text == "" || len(c.values)+len(c.sources) == 0 {
		return text
	}
	// Whole values come first, so that a part of a source can't take only some of one.
	for _, find := range []func(reading) []private{c.findValues, c.findParts} {
		placeholders := map[string]string{} // by the part of text that they replace
		// The text itself comes last, because only there can a value be told from its form for URLs.
		for _, r := range slices.Backward(readings(text)) {
			for _, found := range find(r) {
				for _, spelling := range r.spellings(text, found.text) {
					placeholders[spelling] = found.placeholder
				}
			}
		}
		text = c.replace(text, placeholders)
	}
	return text
}

func (c *Concealer) findValues(r reading) (found []private) {
	edges := r.cutEdges()
	for _, value := range c.values {
		for _, part := range append(truncated(value.text, edges), value.text) {
			if len(part) >= minValue && strings.Contains(r.text, part) {
				found = append(found, private{part, value.placeholder})
			}
		}
	}
	return found
}

func (c *Concealer) replace(text string, placeholders map[string]string) string {
	if len(placeholders) == 0 {
		return text
	}
	for _, p := range slices.Concat(c.values, c.sources) {
		placeholders[p.placeholder] = p.placeholder
	}
	var pairs []string
	longestFirst := func(a, b string) int { return cmp.Compare(len(b), len(a)) } // one value may start with another
	for _, part := range slices.SortedFunc(maps.Keys(placeholders), longestFirst) {
		pairs = append(pairs, part, placeholders[part])
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// forms returns a value and its lines, also after the changes that a reading can't undo.
func forms(value string) (all []string) {
	for _, line := range append(strings.Split(value, "\n"), value) {
		line = strings.TrimSpace(line)
		valid := strings.ToValidUTF8(line, "?")
		compact := strings.Join(strings.Fields(valid), " ")
		inQuery := strings.ReplaceAll(line, " ", "+")
		quoted := strconv.Quote(line) // a cut between two backslashes changes the reading of what follows
		all = append(all, line, valid, compact, inQuery, quoted[1:len(quoted)-1])
	}
	return slices.Compact(all)
}

// truncated returns the parts of a value that lie next to a cut.
func truncated(value string, edges []cutEdge) (parts []string) {
	for _, edge := range edges {
		if edge.isCutBefore && edge.isCutAfter && strings.Contains(value, edge.text) {
			parts = append(parts, edge.text)
		}
		for n := minValue; n <= min(len(edge.text), len(value)); n++ {
			if start := value[:n]; edge.isCutAfter && strings.HasSuffix(edge.text, start) {
				parts = append(parts, start)
			}
			if end := value[len(value)-n:]; edge.isCutBefore && strings.HasPrefix(edge.text, end) {
				parts = append(parts, end)
			}
		}
	}
	return parts
}
