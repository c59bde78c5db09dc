package ingress

import (
	"bytes"
	"math"
)

// This file has the lexical rules of HTTP/1 (RFC 9110, section 5, and RFC 9112).

var (
	crlf  = []byte("\r\n")
	colon = []byte(":")
)

var (
	alphanumeric = charSet("0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ")
	dashed       = charSet("-0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ")
	token        = charSet("!#$%&'*+-.^_`|~0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ")
	hexadecimal  = charSet("0123456789abcdefABCDEF")
	hostname     = charSet("!$%&()*+,-.:;=[']_~0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ")
)

// headSize returns the size of the head at the start of b, including its empty line, or 0 if it
// isn't complete. The first `from` bytes were already checked.
func headSize(b []byte, from int) int {
	const overlap = len("\n\r\n") // the end of the head may have begun in the bytes that were checked
	for i := max(0, from-overlap); i < len(b); i++ {
		n := bytes.IndexByte(b[i:], '\n')
		if n < 0 {
			return 0
		}
		i += n
		switch rest := b[i+1:]; {
		case len(rest) > 0 && rest[0] == '\n':
			return i + 2
		case len(rest) > 1 && rest[0] == '\r' && rest[1] == '\n':
			return i + 3
		}
	}
	return 0
}

// cutLine returns the first line without its end, and the rest.
func cutLine(b []byte) (line, rest []byte) {
	i := bytes.IndexByte(b, '\n')
	if i < 0 {
		return b, nil
	}
	line, rest = b[:i], b[i+1:]
	if i > 0 && line[i-1] == '\r' {
		line = line[:i-1]
	}
	return line, rest
}

// splitField splits a field into name and value. Folded fields are invalid.
func splitField(line []byte) (name, value []byte, ok bool) {
	name, value, ok = bytes.Cut(line, colon)
	if !ok || len(name) == 0 || !isPrintable(value) {
		return nil, nil, false
	}
	for _, c := range name {
		if !token[c] {
			return nil, nil, false
		}
	}
	return name, bytes.Trim(value, " \t"), true
}

// eachToken calls do for each element of a comma-separated list.
func eachToken(list []byte, do func([]byte)) {
	for len(list) > 0 {
		var t []byte
		t, list, _ = bytes.Cut(list, []byte(","))
		t = bytes.Trim(t, " \t")
		if len(t) > 0 {
			do(t)
		}
	}
}

// parseDecimal parses a number that consists of digits only.
func parseDecimal(b []byte) (n int64, ok bool) {
	for _, c := range b {
		if c < '0' || c > '9' || n > (math.MaxInt64-9)/10 {
			return 0, false
		}
		n = 10*n + int64(c-'0')
	}
	return n, len(b) > 0
}

// charSet returns a lookup table of characters.
func charSet(of string) (all [256]bool) {
	for _, c := range []byte(of) {
		all[c] = true
	}
	return all
}

func consistsOf(of *[256]bool, b []byte) bool {
	for _, c := range b {
		if !of[c] {
			return false
		}
	}
	return true
}

// isPrintable reports whether b has no control characters except tabs.
func isPrintable(b []byte) bool {
	for _, c := range b {
		if (c < ' ' && c != '\t') || c == 0x7f {
			return false
		}
	}
	return true
}

// equalFold reports whether b equals an ASCII text in any case.
func equalFold(b []byte, lower string) bool {
	return len(b) == len(lower) && bytes.EqualFold(b, []byte(lower))
}
