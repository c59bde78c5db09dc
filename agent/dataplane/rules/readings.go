package rules

import (
	"bytes"
	"slices"
	"unicode/utf8"
)

// Tasks get a path as it was sent, and servers read it in many ways: as it is, decoded once or twice, with dot segments
// resolved before or after that, without ";" parameters, with backslashes as slashes, in any case. This file doesn't
// try each combination. It cuts a path wherever some server might, and asks whether the pieces that remain, if some
// server might drop the others, spell a rule's path.
//
// A reading is one way in which a server may understand a path. A path is loose if a reading may drop any of its
// pieces, because it has ".." or may start with a host name: "/x/../admin" and "//x/admin" may both mean "/admin".
// TestNoReadingGetsPastAGuard has the models of servers, and TestAmbiguousPaths has examples.
//
// This code runs for every request. It uses callbacks and a bit set so that ordinary paths cost no allocation.

// isAmbiguous reports whether a task may read a path as one that r has no say over: one outside of r's path, or one of
// a stricter rule that isn't applied as well. It calls apply for the stricter rules whose path is only spelled in
// another way. The rules belong to the request's hostname; r is nil if none of them takes the path.
func isAmbiguous(r *Rule, exact, wildcard []*Rule, target []byte, apply func(*Rule) bool) bool {
	// The service of a forward_auth may decide by the path, too.
	dependsOnPath := r != nil && (r.path != "" || r.ForwardAuth != nil)
	isOnlyRule := r != nil && len(exact)+len(wildcard) == 1
	if isOnlyRule && !dependsOnPath {
		return false // every reading leads to the same rule
	}
	if string(target) == "*" {
		return false // "OPTIONS *" has no path
	}
	path, _, _ := bytes.Cut(target, []byte("?"))
	climbs := mayClimb(path)
	if dependsOnPath && climbs {
		return true // "/private/..%2fpublic" matches "/public", but a task may serve it from "/private"
	}
	if r != nil && r.stripsPath() && isStrippedAmbiguous(r, exact, wildcard, path, apply) {
		return true
	}
	return mayBypassRule(r, exact, wildcard, path, climbs || mayHaveHost(path), apply)
}

// mayBypassRule reports whether some reading of a path belongs to a rule that is stricter than r, and that can't be
// applied as well. It visits the rules in their order of precedence, up to one that matches every reading.
// Rules are only combined for another spelling of a path, such as "/Admin". A loose path is refused instead.
func mayBypassRule(r *Rule, exact, wildcard []*Rule, path []byte, isLoose bool, apply func(*Rule) bool) bool {
	for _, rules := range [...][]*Rule{exact, wildcard} {
		var certain *Rule // matches every reading, so rules with shorter paths never get the request
		for _, other := range rules {
			if certain != nil && len(other.path) < len(certain.path) {
				break
			}
			mayGuard := other != r && other.hasGuards() && mayStartWith(path, other.segments, other.Prefix, isLoose)
			if mayGuard && other.isStricterThan(r) {
				if isLoose || !apply(other) {
					return true
				}
			}
			if other.path == "" || (!isLoose && other.isSpelledBy(path)) {
				certain = other
			}
		}
		if certain != nil {
			return false // a rule for the exact host name hides the wildcard's rules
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
		return true // without "/app", the harmless "/app.." becomes "/.."
	}
	addsSlash := r.Prefix && len(rest) > 0 && rest[0] != '/' // so tasks can't tell "/appx" from "/app/x"
	// Without "/app", both "/app//x/admin" and "/app%2fx/admin" may start with the host name "x".
	isLoose := bytes.HasPrefix(rest, []byte("%")) || mayStartWithSlash(bytes.TrimPrefix(rest, []byte("/")))
	for _, rules := range [...][]*Rule{exact, wildcard} {
		for _, other := range rules {
			isSibling := other != r && other.path == r.path
			isReachable := other.isBelow(r) || (addsSlash && isSibling)
			if !isReachable || !other.hasGuards() {
				continue
			}
			segmentsBelow := other.segments[min(len(r.segments), len(other.segments)):]
			if mayStartWith(rest, segmentsBelow, other.Prefix, isLoose) && other.isStricterThan(r) {
				if isLoose || !apply(other) {
					return true
				}
			}
		}
		if slices.Contains(rules, r) {
			break // a rule for the exact host name hides the wildcard's rules
		}
	}
	return false
}

// isBelow reports whether the rule's path continues the parent's with further segments.
func (r *Rule) isBelow(parent *Rule) bool {
	n := len(parent.path)
	return len(r.path) > n && r.path[n] == '/' && r.path[:n] == parent.path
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
	// The bit set has no room for more. Ignoring further segments errs on the safe side, as more paths match.
	const maxSegments = 63
	n := min(len(segments), maxSegments)
	// Bit i is set if some reading of the pieces so far consists of the first i segments.
	matched := uint64(1)
	complete := uint64(1) << n
	eachPiece(path, func(name []byte, inParameter bool) bool {
		name = trimmed(name)
		var next uint64
		if isLoose || inParameter || len(name) == 0 {
			next = matched // the readings that drop this piece
		}
		for i := range n {
			if matched&(1<<i) == 0 {
				continue
			}
			rest, ok := cutFolded(name, segments[i])
			mayGoOn := isPrefix && i == n-1
			if ok && (len(rest) == 0 || mayGoOn) {
				next |= 1 << (i + 1) // the reading that takes this piece for segment i
			}
		}
		matched = next
		return matched != 0 && matched&complete == 0
	})
	return n == 0 || matched&complete != 0
}

// mayClimb reports whether some reading of a path has the segment "..".
func mayClimb(path []byte) (climbs bool) {
	hidesDots := mayHideDots(path)
	if !hidesDots && !bytes.Contains(path, []byte("..")) {
		return false
	}
	eachPiece(path, func(name []byte, _ bool) bool {
		rest, hasDots := bytes.CutPrefix(bytes.TrimRight(name, " "), []byte(".."))
		if !hasDots {
			return true
		}
		// "%2e%2e." may lose its last dot before it is decoded.
		climbs = len(rest) == 0 || (hidesDots && len(trimmed(rest)) == 0)
		return !climbs
	})
	return climbs
}

// mayHideDots reports whether decoding a path may give more dots. It spares ordinary escapes an allocation.
func mayHideDots(path []byte) bool {
	for i := bytes.IndexByte(path, '%'); i >= 0; i = bytes.IndexByte(path, '%') {
		c, ok := escaped(path[i:])
		mayFormEscape := !ok || c == '%' // decoding turns both "%%32e" and "%252e" into "%2e"
		if c == '.' || mayFormEscape {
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
func mayStartWithSlash(text []byte) bool {
	found := false
	followsEmptyPiece := false
	eachPiece(text, func(name []byte, inParameter bool) bool {
		if followsEmptyPiece { // nothing remains in front of the slash that precedes this piece
			found = true
			return false
		}
		followsEmptyPiece = len(name) == 0
		mayBeDropped := inParameter || len(trimmed(name)) == 0
		return mayBeDropped
	})
	return found
}
