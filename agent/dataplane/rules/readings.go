package rules

import (
	"bytes"
	"encoding/hex"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
)

// Tasks get a path as it was sent, and servers read it in many ways: as it is, decoded once or twice, with dot segments
// resolved before or after that, without ";" parameters, with backslashes as slashes, in any case. This file doesn't
// try each combination. It cuts a path wherever some server might, and asks whether the pieces that remain, if some
// server might drop the others, spell a rule's path.

// isAmbiguous reports whether a task may read a path as one that r has no say over: one outside of r's path, or one of
// a stricter rule that isn't applied as well. It calls apply for the stricter rules whose path is only spelled in
// another way. The rules belong to the request's hostname; r is nil if none of them takes the path.
func isAmbiguous(r *Rule, exact, wildcard []*Rule, target []byte, apply func(*Rule) bool) bool {
	// The service of a forward_auth may decide by the path, too.
	needsPath := r != nil && (r.path != "" || r.ForwardAuth != nil)
	if r != nil && !needsPath && len(exact)+len(wildcard) == 1 || string(target) == "*" {
		return false
	}
	path, _, _ := bytes.Cut(target, []byte("?"))
	climbs := mayClimb(path)
	if needsPath && climbs {
		return true
	}
	if r != nil && r.StripPath && r.path != "" && isStrippedAmbiguous(r, exact, wildcard, path, apply) {
		return true
	}
	isLoose := climbs || mayHaveHost(path)
	for _, of := range [...][]*Rule{exact, wildcard} {
		shortest := -1 // no reading gets past a rule of this length
		for _, o := range of {
			if len(o.path) < shortest {
				break
			}
			if o != r && o.hasGuards() && mayStartWith(path, o.segments, o.Prefix, isLoose) && o.isStricterThan(r) &&
				(isLoose || !apply(o)) {
				return true
			}
			if o.path == "" || !isLoose && o.isSpelledBy(path) {
				shortest = len(o.path)
			}
		}
		if shortest >= 0 {
			break
		}
	}
	return false
}

// isStrippedAmbiguous is isAmbiguous for what remains of a path after r has removed its own.
func isStrippedAmbiguous(r *Rule, exact, wildcard []*Rule, path []byte, apply func(*Rule) bool) bool {
	rest, ok := bytes.CutPrefix(path, []byte(r.path))
	if !ok {
		return false // Strip refuses it
	}
	if r.Prefix && mayClimb(rest) {
		return true
	}
	addsSlash := r.Prefix && len(rest) > 0 && rest[0] != '/' // so tasks can't tell "/appx" from "/app/x"
	isLoose := bytes.HasPrefix(rest, []byte("%")) || mayStartWithSlash(bytes.TrimPrefix(rest, []byte("/")))
	for _, of := range [...][]*Rule{exact, wildcard} {
		for _, o := range of {
			n, below := len(r.path), o.segments[min(len(r.segments), len(o.segments)):]
			isBelow := len(o.path) > n && o.path[n] == '/' && o.path[:n] == r.path
			if (isBelow || addsSlash && o != r && o.path == r.path) && o.hasGuards() &&
				mayStartWith(rest, below, o.Prefix, isLoose) && o.isStricterThan(r) && (isLoose || !apply(o)) {
				return true
			}
		}
		if slices.Contains(of, r) {
			break
		}
	}
	return false
}

// hasGuards reports whether the rule keeps some requests from its tasks.
func (r *Rule) hasGuards() bool { return !r.Passthrough && r.isStricterThan(nil) }

// isStricterThan reports whether r may refuse a request that o accepts. If o is nil, it accepts all.
func (r *Rule) isStricterThan(o *Rule) bool {
	if o == nil {
		return len(r.Allow) > 0 || len(r.Users) > 0 || r.Certified || r.ForwardAuth != nil || r.RateLimit != nil ||
			r.Maintenance != nil || r.MaxBody > 0
	}
	return len(r.Allow) > 0 && !slices.Equal(r.Allow, o.Allow) ||
		len(r.Users) > 0 && !slices.Equal(r.Users, o.Users) ||
		r.Certified && (!o.Certified || r.clients.digest != o.clients.digest) ||
		r.ForwardAuth != nil && !proto.Equal(r.ForwardAuth, o.ForwardAuth) ||
		r.RateLimit != nil || // each rule counts for itself
		r.Maintenance != nil && !proto.Equal(r.Maintenance, o.Maintenance) ||
		r.MaxBody > 0 && (o.MaxBody == 0 || o.MaxBody > r.MaxBody) ||
		// Preflight requests need no credentials.
		(len(r.Users) > 0 || r.ForwardAuth != nil) && r.Cors == nil && o.Cors != nil
}

// isSpelledBy reports whether a path starts with the rule's own in the one way that clients write it: with escapes only
// outside of ASCII.
func (r *Rule) isSpelledBy(path []byte) bool {
	for i := range len(r.path) {
		switch c, ok := escaped(path); {
		case len(path) > 0 && path[0] == r.path[i]:
			path = path[1:]
		case ok && c == r.path[i] && c >= utf8.RuneSelf:
			path = path[3:]
		default:
			return false
		}
	}
	return len(path) == 0 || path[0] == '/' || r.Prefix
}

// mayStartWith reports whether some reading of a path starts with these segments. If isPrefix, the last one may go on.
// If isLoose, any piece of the path may be dropped.
func mayStartWith(path []byte, segments [][]byte, isPrefix, isLoose bool) bool {
	n := min(len(segments), 63)
	matched := uint64(1) // bit i: some reading of the pieces so far consists of the first i segments
	eachPiece(path, func(name []byte, inParameter bool) bool {
		name = trimmed(name)
		var next uint64
		if isLoose || inParameter || len(name) == 0 {
			next = matched
		}
		for i := range n {
			if matched&(1<<i) == 0 {
				continue
			}
			if rest, ok := cutFolded(name, segments[i]); ok && (len(rest) == 0 || isPrefix && i == n-1) {
				next |= 2 << i
			}
		}
		matched = next
		return matched != 0 && matched>>n == 0
	})
	return n == 0 || matched>>n != 0
}

// mayClimb reports whether some reading of a path has the segment "..".
func mayClimb(path []byte) (climbs bool) {
	hidesDots := mayHideDots(path)
	if !hidesDots && !bytes.Contains(path, []byte("..")) {
		return false
	}
	eachPiece(path, func(name []byte, _ bool) bool {
		rest, hasDots := bytes.CutPrefix(bytes.TrimRight(name, " "), []byte(".."))
		// "%2e%2e." may lose its last dot before it is decoded.
		climbs = hasDots && (len(rest) == 0 || hidesDots && len(trimmed(rest)) == 0)
		return !climbs
	})
	return climbs
}

// mayHideDots reports whether decoding a path may give more dots. It spares ordinary escapes an allocation.
func mayHideDots(path []byte) bool {
	for i := bytes.IndexByte(path, '%'); i >= 0; i = bytes.IndexByte(path, '%') {
		if c, ok := escaped(path[i:]); !ok || c == '.' || c == '%' {
			return true
		}
		path = path[i+3:]
	}
	return false
}

// mayHaveHost reports whether a URL parser may take the start of a path for a host name, as in "//host/admin".
func mayHaveHost(path []byte) bool {
	return len(path) == 0 || path[0] != '/' || mayStartWithSlash(path[1:])
}

// mayStartWithSlash reports whether some reading of a text starts with a slash, also once "." segments are removed.
func mayStartWithSlash(text []byte) (may bool) {
	isEmpty := false
	eachPiece(text, func(name []byte, inParameter bool) bool {
		may, isEmpty = isEmpty, len(name) == 0
		return !may && (inParameter || len(trimmed(name)) == 0)
	})
	return may
}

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
		start, end, inParameter, hasParameter := 0, -1, false, false
		for i := 0; i <= len(segment); i++ {
			c := byte('/')
			if i < len(segment) {
				c = segment[i]
			}
			isSlash := c == '/' || c == '\\'
			if end < 0 && (isSlash || c == ';' || c == '?' || c == '#' || c == 0) {
				end = i
			}
			if hasParameter = hasParameter || c == ';'; isSlash {
				if !yield(segment[start:end], inParameter) {
					return
				}
				start, end, inParameter = i+1, -1, hasParameter
			}
		}
	}
}

// decode appends text with its escapes decoded, including those that decoding brings about.
func decode(to, text []byte) []byte {
	for _, c := range text {
		for to = append(to, c); len(to) >= 3; {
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
		if n == 0 || a != b && unicode.ToLower(unicode.ToUpper(a)) != unicode.ToLower(unicode.ToUpper(b)) {
			return nil, false
		}
		text, prefix = text[n:], prefix[m:]
	}
	return text, true
}

// segmentsOf returns the path of a rule as mayStartWith compares it.
func segmentsOf(path string) (all [][]byte) {
	eachPiece([]byte(strings.TrimPrefix(path, "/")), func(name []byte, _ bool) bool {
		if name = trimmed(name); len(name) > 0 {
			all = append(all, bytes.Clone(name))
		}
		return true
	})
	return all
}
