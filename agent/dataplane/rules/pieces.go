package rules

import (
	"bytes"
	"encoding/hex"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// This file cuts a path into the pieces that readings.go compares.

// eachPiece decodes a path as often as that changes it, cuts it at slashes and backslashes, and calls yield with each
// piece until that returns false. A piece ends where some server ends a name. inParameter means that a server that
// removes ";" parameters before it decodes may not see the piece.
func eachPiece(path []byte, yield func(name []byte, inParameter bool) bool) {
	var decoded []byte
	for more := true; more; {
		var segment []byte
		segment, path, more = bytes.Cut(path, []byte("/"))
		if bytes.IndexByte(segment, '%') >= 0 {
			decoded = decode(slices.Grow(decoded[:0], len(segment)), segment)
			segment = decoded
		}
		if !eachPieceOfSegment(segment, yield) {
			return
		}
	}
}

// eachPieceOfSegment is eachPiece for one decoded segment. It returns false once yield does.
func eachPieceOfSegment(segment []byte, yield func(name []byte, inParameter bool) bool) bool {
	start := 0          // of the current piece
	end := len(segment) // of its name, as far as that is known
	inParameter := false
	hasSemicolon := false
	for i, c := range segment {
		switch c {
		case ';':
			hasSemicolon = true
			end = min(end, i)
		case '?', '#', 0: // a server may take these for a query, a fragment, or the end of a C string
			end = min(end, i)
		case '/', '\\':
			if !yield(segment[start:min(end, i)], inParameter) {
				return false
			}
			start, end = i+1, len(segment)
			inParameter = hasSemicolon
		}
	}
	return yield(segment[start:end], inParameter)
}

// decode appends text with its escapes decoded, including those that decoding brings about.
func decode(to, text []byte) []byte {
	for _, c := range text {
		to = append(to, c)
		for len(to) >= len("%00") {
			c, ok := escaped(to[len(to)-3:])
			if !ok {
				break
			}
			to = append(to[:len(to)-3], c)
		}
	}
	return to
}

// escaped returns the byte that an escape at the start of text stands for.
func escaped(text []byte) (_ byte, ok bool) {
	if len(text) < 3 || text[0] != '%' {
		return 0, false
	}
	var c [1]byte
	_, err := hex.Decode(c[:], text[1:3])
	return c[0], err == nil
}

// trimmed returns a name without the dots and spaces at its end, which Windows ignores.
func trimmed(name []byte) []byte { return bytes.TrimRight(name, ". ") }

// cutFolded is bytes.CutPrefix that ignores case.
func cutFolded(text, prefix []byte) (rest []byte, ok bool) {
	for len(prefix) > 0 {
		a, n := utf8.DecodeRune(text)
		b, m := utf8.DecodeRune(prefix)
		if n == 0 || (a != b && foldCase(a) != foldCase(b)) {
			return nil, false
		}
		text, prefix = text[n:], prefix[m:]
	}
	return text, true
}

// foldCase converts to upper case first, so that letters such as the dotless "ı" equal their ASCII relatives.
func foldCase(r rune) rune { return unicode.ToLower(unicode.ToUpper(r)) }

// segmentsOf returns the path of a rule as mayStartWith compares it.
func segmentsOf(path string) (all [][]byte) {
	eachPiece([]byte(strings.TrimPrefix(path, "/")), func(name []byte, _ bool) bool {
		name = trimmed(name)
		if len(name) > 0 {
			all = append(all, bytes.Clone(name))
		}
		return true
	})
	return all
}
