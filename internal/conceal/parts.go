package conceal

import (
	"slices"
	"strings"

	"orch/internal/lazyregexp"
)

// The formats of sources are unknown, so they aren't parsed. Instead, the words of the text are looked up in them.

// minPart is the length in bytes of the shortest part of a source that is concealed.
const minPart = 6

var (
	word = lazyregexp.New(`[\pL\pN]+('[st]\b)?`)
	// ordinaryWord matches what could be a word of a sentence.
	ordinaryWord = lazyregexp.New(`^(\pL[\p{Ll}']*|\p{Lu}+)$`)
)

// findParts returns the longest runs of words in a text that come from a source.
func (c *Concealer) findParts(r reading) (found []private) {
	words := word.Compiled().FindAllStringIndex(r.text, -1)
	for _, source := range c.sources {
		for first := 0; first < len(words); first++ {
			runTo := func(last int) string { return r.text[words[first][0]:words[last][1]] }
			end := first
			for end < len(words) && strings.Contains(source.text, runTo(end)) {
				end++
			}
			for last := end - 1; last >= first; last-- {
				if c.isPrivatePart(runTo(last), source.text) {
					found = append(found, private{runTo(last), source.placeholder})
					first = last
					break
				}
			}
		}
	}
	return found
}

// isPrivatePart reports whether a text that occurs in a source is likely to come from there. A source may be a script
// with comments, whose words any message has. So ordinary words only count where they stand as a value.
func (c *Concealer) isPrivatePart(part, source string) bool {
	if len(part) < minPart || strings.Contains(c.Public, part) {
		return false
	}
	if strings.ContainsAny(part, " \t\n") {
		return slices.ContainsFunc(places(part, source), func(p place) bool { return p.startsValue && p.endsValue })
	}
	if ordinaryWord.MatchString(part) {
		isValue := func(p place) bool { return p.startsValue || p.endsValue }
		return len(part) >= c.MinWord && slices.ContainsFunc(places(part, source), isValue)
	}
	return true
}

// place says what surrounds one occurrence of a part.
type place struct{ startsValue, endsValue bool }

// places returns the occurrences of a part, other than as a key in JSON. The source starts and ends with a newline.
func places(part, source string) (all []place) {
	for {
		before, after, isFound := strings.Cut(source, part)
		if !isFound {
			return all
		}
		previous := strings.TrimRight(before, " \t")
		if isKey := strings.HasPrefix(after, `":`); !isKey {
			all = append(all, place{
				startsValue: previous != "" && strings.ContainsAny(previous[len(previous)-1:], `=:"'>`),
				endsValue:   strings.ContainsAny(after[:1], "\r\n\"';@,<"),
			})
		}
		source = after
	}
}
