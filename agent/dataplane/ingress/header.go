package ingress

import (
	"bytes"
	"math"
	"slices"
)

// Header fields of requests and responses are parsed here by the same rules: what two
// implementations may interpret differently is refused (RFC 9112). Lines may end in a bare LF;
// they are written with CRLF.

// headers are the header fields of a request or a response.
type headers struct {
	response   bool
	isPrepared bool     // the request is from the translator, so the rules for its fields were applied
	lines      [][]byte // the fields to forward, without line ends

	host    []byte
	hosts   int // number of Host fields
	length  int64
	lengths int // number of Content-Length fields
	codings int // number of Transfer-Encoding fields
	chunked bool

	options          [][]byte // other names in Connection, which are for the next hop only
	close, keepAlive bool
	upgrade          bool // Connection has "upgrade"
	protocol         []byte
	trailers         bool   // TE has "trailers"
	keepAliveFor     []byte // the value of Keep-Alive
	forwardedFor     []byte // the value of X-Forwarded-For
	forwardedProto   []byte // the value of X-Forwarded-Proto
	hasClaims        bool   // some of the lines are claims
}

// field identifies the fields that a proxy has to handle.
type field int

const (
	otherField field = iota
	hostField
	connectionField
	lengthField
	codingField
	upgradeField
	teField
	keepAliveField
	hopField        // for the next hop only
	forwardedField  // only set by this proxy
	claimField      // only set by trusted proxies
	credentialField // for this proxy, which removes it once the request is admitted
)

var fields = func() (byLength [27][]struct {
	name string
	is   field
}) {
	all := map[string]field{
		"host": hostField, "connection": connectionField, "upgrade": upgradeField, "te": teField,
		"content-length": lengthField, "transfer-encoding": codingField, "keep-alive": keepAliveField,
		"proxy-connection": hopField, "proxy-authorization": credentialField, "proxy-authenticate": hopField,
		"http2-settings": hopField, "forwarded": forwardedField, "x-forwarded-for": forwardedField,
		"x-forwarded-host": forwardedField, "x-forwarded-proto": forwardedField,
		"x-orch-mirrored": forwardedField, "client-cert": forwardedField, "client-cert-chain": forwardedField,
		"x-orch-outcome": hopField,
	}
	for _, name := range claims {
		all[name] = claimField
	}
	for name, is := range all {
		byLength[len(name)] = append(byLength[len(name)], struct {
			name string
			is   field
		}{name, is})
	}
	return byLength
}()

// fieldOf returns the field with this name. exact is false for spellings such as
// X_Forwarded_For, which CGI applications can't distinguish from the field.
func fieldOf(name []byte) (is field, exact bool) {
	if len(name) < len(fields) {
		for _, f := range fields[len(name)] {
			if name[0]|0x20 != f.name[0] {
				continue
			}
			if same, exact := spells(name, f.name); same {
				return f.is, exact
			}
		}
	}
	if len(name) > len(claimPrefix) && name[0]|0x20 == claimPrefix[0] {
		if same, exact := spells(name[:len(claimPrefix)], claimPrefix); same {
			return claimField, exact && only(&dashed, name)
		}
	}
	return otherField, true
}

// fieldIn returns how a field with this name is treated in the head of a request or a response.
func fieldIn(name []byte, isResponse bool) field {
	f, exact := fieldOf(name)
	switch {
	case isResponse && (!exact || f == forwardedField):
		return otherField
	case !exact, isResponse && f == credentialField:
		return hopField
	}
	return f
}

// isForwarded reports whether a field stays in a head that has arrived.
func (f field) isForwarded() bool {
	return f == otherField || f == lengthField || f == codingField || f == claimField || f == credentialField
}

// spells compares a name with one in lower case of the same length, as fieldOf does.
func spells(name []byte, lower string) (same, exact bool) {
	exact = true
	for i, c := range name {
		switch want := lower[i]; {
		case c|0x20 == want && c >= 'A', c == want:
		case want == '-' && !alphanumeric[c]:
			exact = false
		default:
			return false, false
		}
	}
	return true, exact
}

// read parses all fields of a head; b ends with the last line's end. It reports whether they are valid.
func (h *headers) read(b []byte) bool {
	*h = headers{response: h.response, isPrepared: h.isPrepared, lines: h.lines[:0], options: h.options[:0], length: -1}
	for len(b) > 0 {
		var line []byte
		line, b = cutLine(b)
		name, value, ok := header(line)
		if !ok || !h.add(line, name, value) {
			return false
		}
	}
	if len(h.options) > 0 {
		h.drop(func(name []byte) bool {
			return slices.ContainsFunc(h.options, func(o []byte) bool { return bytes.EqualFold(name, o) })
		})
	}
	return true
}

// forget returns empty headers that reuse the slices, but reference nothing that was read.
func (h *headers) forget() headers {
	clear(h.lines)
	clear(h.options)
	return headers{lines: h.lines[:0], options: h.options[:0]}
}

// add handles one field, and reports whether it is valid.
func (h *headers) add(line, name, value []byte) bool {
	f := fieldIn(name, h.response)
	switch f {
	case hostField:
		h.host = value
		h.hosts++
	case connectionField:
		h.connection(value)
	case lengthField:
		n, ok := decimal(value)
		if !ok {
			return false
		}
		if h.lengths++; h.lengths > 1 {
			return h.response && n == h.length
		}
		h.length = n
	case codingField:
		h.codings++
		h.chunked = is(value, "chunked")
	case upgradeField:
		h.protocol = value
	case teField:
		eachToken(value, func(t []byte) { h.trailers = h.trailers || is(t, "trailers") })
	case keepAliveField:
		h.keepAliveFor = value
	case forwardedField:
		switch {
		case is(name, "x-forwarded-proto"):
			h.forwardedProto = value
		case !is(name, "x-forwarded-for"):
		case h.forwardedFor == nil:
			h.forwardedFor = value
		default: // several fields are one list (RFC 9110, section 5.3)
			h.forwardedFor = slices.Concat(h.forwardedFor, []byte(","), value)
		}
	case claimField:
		h.hasClaims = true
	}
	if f.isForwarded() || h.isPrepared && (f == forwardedField || f == hopField) {
		h.lines = append(h.lines, line)
	}
	return true
}

// connection parses the options of a Connection field.
func (h *headers) connection(value []byte) {
	eachToken(value, func(t []byte) {
		switch {
		case is(t, "close"):
			h.close = true
		case is(t, "keep-alive"):
			h.keepAlive = true
		case is(t, "upgrade"):
			h.upgrade = true
		default:
			if f, _ := fieldOf(t); f == otherField || f == claimField { // the others are handled anyway
				h.options = append(h.options, t)
			}
		}
	})
}

// drop removes the fields whose names named matches.
func (h *headers) drop(named func(name []byte) bool) {
	kept := h.lines[:0]
	for _, l := range h.lines {
		if name, _, _ := bytes.Cut(l, colon); !named(name) {
			kept = append(kept, l)
		}
	}
	h.lines = kept
}

// write appends the fields to forward.
func (h *headers) write(out []byte) []byte {
	for _, l := range h.lines {
		out = append(append(out, l...), crlf...)
	}
	return out
}

var (
	crlf  = []byte("\r\n")
	colon = []byte(":")
)

// headSize returns the size of the head at the start of b, including its empty line, or 0 if it
// isn't complete. The first `from` bytes were already checked.
func headSize(b []byte, from int) int {
	for i := max(0, from-3); i < len(b); i++ {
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

// header splits a field into name and value. Folded fields are invalid.
func header(line []byte) (name, value []byte, ok bool) {
	name, value, ok = bytes.Cut(line, colon)
	if !ok || len(name) == 0 || !printable(value) {
		return nil, nil, false
	}
	for _, c := range name {
		if !token[c] {
			return nil, nil, false
		}
	}
	return name, bytes.Trim(value, " \t"), true
}

func eachToken(list []byte, do func([]byte)) {
	for len(list) > 0 {
		var t []byte
		t, list, _ = bytes.Cut(list, []byte(","))
		if t = bytes.Trim(t, " \t"); len(t) > 0 {
			do(t)
		}
	}
}

// decimal parses a number that consists of digits only.
func decimal(b []byte) (n int64, ok bool) {
	for _, c := range b {
		if c < '0' || c > '9' || n > (math.MaxInt64-9)/10 {
			return 0, false
		}
		n = 10*n + int64(c-'0')
	}
	return n, len(b) > 0
}

var (
	alphanumeric = set("0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ")
	dashed       = set("-0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ")
	token        = set("!#$%&'*+-.^_`|~0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ")
	hexadecimal  = set("0123456789abcdefABCDEF")
	hostname     = set("!$%&()*+,-.:;=[']_~0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ")
)

func set(of string) (all [256]bool) {
	for _, c := range []byte(of) {
		all[c] = true
	}
	return all
}

func only(of *[256]bool, b []byte) bool {
	for _, c := range b {
		if !of[c] {
			return false
		}
	}
	return true
}

// printable reports whether b has no control characters except tabs.
func printable(b []byte) bool {
	for _, c := range b {
		if c < ' ' && c != '\t' || c == 0x7f {
			return false
		}
	}
	return true
}

func is(b []byte, lower string) bool {
	return len(b) == len(lower) && bytes.EqualFold(b, []byte(lower))
}
