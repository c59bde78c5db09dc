package playtest

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"

	"go.starlark.net/starlark"
)

var stringsMethod = &method{
	name: "t.strings", returns: "generator",
	doc: "Generates strings for t.for_all, from a pattern or a length. The simplest is the shortest.",
	params: []param{
		{name: "pattern", text: "None", position: true,
			doc: "Regular expression (RE2) that the whole string matches; * and + repeat at most 8 times.\n" +
				"None means any characters, including quotes and non-ASCII characters."},
		{name: "min", text: "0", doc: "Smallest number of characters, without pattern."},
		{name: "max", text: "20", doc: "Largest number of characters, without pattern."},
	},
	example: `t.for_all(check, name = t.strings("[a-z][a-z0-9-]{0,20}"))`,
}

func (*tester) strings(c *call) (starlark.Value, error) {
	pattern, err := c.text("pattern")
	if err != nil {
		return nil, err
	}
	if pattern == "" {
		least, most, err := c.lengths(20)
		return &generator{fmt.Sprintf("t.strings(min = %d, max = %d)", least, most), func(d *draws) starlark.Value {
			var b strings.Builder
			for n := 0; d.more(n, least, most); n++ {
				b.WriteRune(anyRune(d))
			}
			return starlark.String(b.String())
		}}, err
	}
	for _, other := range []string{"min", "max"} {
		if c.args[other] != nil {
			return nil, c.errorf(other, "can't be given with pattern: write the length into it, as in [a-z]{2,5}")
		}
	}
	re, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return nil, c.errorf("pattern", "is not a regular expression: %v", err)
	}
	whole := regexp.MustCompile("^(?:" + pattern + ")$") // it was parsed
	var b strings.Builder
	if err := writeMatch(&b, re, &draws{}); err != nil {
		return nil, c.errorf("pattern", "%v", err)
	}
	if !whole.MatchString(b.String()) {
		return nil, c.errorf("pattern", "matches no string as a whole; are ^ and $ at its ends?")
	}
	return &generator{fmt.Sprintf("t.strings(%q)", pattern), func(d *draws) starlark.Value {
		var b strings.Builder
		_ = writeMatch(&b, re, d) // the pattern has no unknown parts, which is the only error
		return starlark.String(b.String())
	}}, nil
}

// unusual are characters that programs often get wrong.
var unusual = []rune("\"'\\$ {}%#:=,\n\té漢🙂")

// anyRune draws a character, the simplest of which is a.
func anyRune(d *draws) rune {
	if d.below(4) == 3 {
		return unusual[d.below(uint64(len(unusual)))]
	}
	return oneOf(d, []rune{'a', 'z', '0', '9', 'A', 'Z', '!', '/'})
}

// oneOf draws a character from ranges: pairs of the first and last one.
func oneOf(d *draws, ranges []rune) rune {
	count := uint64(0)
	for i := 0; i < len(ranges); i += 2 {
		count += uint64(ranges[i+1]-ranges[i]) + 1
	}
	n := d.below(count)
	for i := 0; ; i += 2 {
		size := uint64(ranges[i+1]-ranges[i]) + 1
		if n < size {
			return ranges[i] + rune(n)
		}
		n -= size
	}
}

// maxRepeats is how often * and + repeat at most.
const maxRepeats = 8

// writeMatch draws a string that matches re.
func writeMatch(b *strings.Builder, re *syntax.Regexp, d *draws) error {
	repeat := func(least, most int) error {
		for n := 0; d.more(n, least, most); n++ {
			if err := writeMatch(b, re.Sub[0], d); err != nil {
				return err
			}
		}
		return nil
	}
	switch re.Op {
	case syntax.OpEmptyMatch, syntax.OpBeginText, syntax.OpEndText, syntax.OpBeginLine, syntax.OpEndLine:
		return nil // they match no character
	case syntax.OpLiteral:
		b.WriteString(string(re.Rune))
	case syntax.OpCharClass:
		b.WriteRune(oneOf(d, printable(re.Rune)))
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		b.WriteRune(oneOf(d, []rune{'a', 'z', '0', '9', 'A', 'Z', ' ', '/'}))
	case syntax.OpCapture:
		return writeMatch(b, re.Sub[0], d)
	case syntax.OpStar:
		return repeat(0, maxRepeats)
	case syntax.OpPlus:
		return repeat(1, maxRepeats)
	case syntax.OpQuest:
		return repeat(0, 1)
	case syntax.OpRepeat:
		if re.Max < 0 {
			return repeat(re.Min, re.Min+maxRepeats)
		}
		return repeat(re.Min, re.Max)
	case syntax.OpConcat:
		for _, part := range re.Sub {
			if err := writeMatch(b, part, d); err != nil {
				return err
			}
		}
	case syntax.OpAlternate:
		return writeMatch(b, re.Sub[d.below(uint64(len(re.Sub)))], d)
	case syntax.OpWordBoundary, syntax.OpNoWordBoundary:
		return errors.New(`can't have \b or \B`)
	default:
		return errors.New("matches no string")
	}
	return nil
}

// printable returns the part of a class that is printable ASCII, or the whole class if
// it has no such part: [^a] would otherwise mostly result in unassigned characters.
func printable(class []rune) []rune {
	var all []rune
	for i := 0; i < len(class); i += 2 {
		if from, to := max(class[i], ' '), min(class[i+1], '~'); from <= to {
			all = append(all, from, to)
		}
	}
	if all == nil {
		return class
	}
	return all
}
