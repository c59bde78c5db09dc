package ingress

import (
	"bytes"
	"slices"
)

// Header fields of requests and responses are parsed here by the same rules: what two
// implementations may interpret differently is refused (RFC 9112). Lines may end in a bare LF;
// they are written with CRLF.

// messageKind says whether fields are in a request or in a response.
type messageKind uint8

const (
	inRequest messageKind = iota
	inResponse
)

// headers are the header fields of a request or a response.
type headers struct {
	kind       messageKind
	isPrepared bool     // the request is from the translator, so the rules for its fields were applied
	lines      [][]byte // the fields to forward, without line ends

	host    []byte
	hosts   int   // number of Host fields
	length  int64 // the value of Content-Length; -1 without one
	lengths int   // number of Content-Length fields
	codings int   // number of Transfer-Encoding fields
	chunked bool

	options          [][]byte // other names in Connection, which are for the next hop only
	close, keepAlive bool
	upgrade          bool   // Connection has "upgrade"
	protocol         []byte // the value of Upgrade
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

// knownField is a field that a proxy has to handle, with its name in lower case.
type knownField struct {
	name string
	kind field
}

// fields lists the known fields by the length of their names. Every field of every message is looked up here, and a map
// would need a normalized copy of its name. The array has room for the longest name.
var fields = func() (byLength [len("cloudfront-forwarded-proto") + 1][]knownField) {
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
	for name, kind := range all {
		byLength[len(name)] = append(byLength[len(name)], knownField{name, kind})
	}
	return byLength
}()

// fieldOf returns the field with this name. exact is false for spellings such as
// X_Forwarded_For, which CGI applications can't distinguish from the field.
func fieldOf(name []byte) (kind field, exact bool) {
	if len(name) < len(fields) {
		for _, f := range fields[len(name)] {
			if name[0]|lowerCaseBit != f.name[0] {
				continue // this rules out most fields without a call
			}
			if same, exact := compareName(name, f.name); same {
				return f.kind, exact
			}
		}
	}
	if len(name) > len(claimPrefix) && name[0]|lowerCaseBit == claimPrefix[0] {
		if same, exact := compareName(name[:len(claimPrefix)], claimPrefix); same {
			return claimField, exact && consistsOf(&dashed, name)
		}
	}
	return otherField, true
}

// fieldIn returns how a field with this name is treated in the head of a request or a response.
func fieldIn(name []byte, in messageKind) field {
	isResponse := in == inResponse
	f, exact := fieldOf(name)
	switch {
	case isResponse && (!exact || f == forwardedField):
		return otherField // these can only mislead a task, not a client
	case !exact:
		return hopField // it is dropped, or X_Forwarded_For could pose as this proxy's field
	case isResponse && f == credentialField:
		return hopField
	}
	return f
}

// isForwarded reports whether a field stays in a head that has arrived.
func (f field) isForwarded() bool {
	switch f {
	case otherField, lengthField, codingField, claimField, credentialField:
		return true
	}
	return false
}

// lowerCaseBit turns an ASCII letter into lower case.
const lowerCaseBit = 0x20

// compareName compares a name with one in lower case of the same length, as fieldOf does.
func compareName(name []byte, lower string) (same, exact bool) {
	exact = true
	for i, c := range name {
		want := lower[i]
		if (c|lowerCaseBit == want && c >= 'A') || c == want {
			continue
		}
		standsForDash := want == '-' && !alphanumeric[c]
		if !standsForDash {
			return false, false
		}
		exact = false
	}
	return true, exact
}

// read parses all fields of a head; b ends with the last line's end. It reports whether they are valid.
func (h *headers) read(b []byte) bool {
	*h = headers{kind: h.kind, isPrepared: h.isPrepared, lines: h.lines[:0], options: h.options[:0], length: -1}
	for len(b) > 0 {
		var line []byte
		line, b = cutLine(b)
		name, value, ok := splitField(line)
		if !ok || !h.add(line, name, value) {
			return false
		}
	}
	if len(h.options) > 0 { // only at the end, as Connection may follow the fields that it names
		h.drop(func(name []byte) bool {
			return slices.ContainsFunc(h.options, func(o []byte) bool { return bytes.EqualFold(name, o) })
		})
	}
	return true
}

// emptied returns empty headers that reuse the slices, but reference nothing that was read.
func (h *headers) emptied() headers {
	clear(h.lines)
	clear(h.options)
	return headers{lines: h.lines[:0], options: h.options[:0]}
}

// add handles one field, and reports whether it is valid.
func (h *headers) add(line, name, value []byte) bool {
	f := fieldIn(name, h.kind)
	switch f {
	case hostField:
		h.host = value
		h.hosts++
	case connectionField:
		h.connection(value)
	case lengthField:
		n, ok := parseDecimal(value)
		if !ok {
			return false
		}
		h.lengths++
		if h.lengths > 1 {
			// A task may repeat the same length (RFC 9110, section 8.6), which is forwarded once. A client may not.
			return h.kind == inResponse && n == h.length
		}
		h.length = n
	case codingField:
		h.codings++
		h.chunked = equalFold(value, "chunked")
	case upgradeField:
		h.protocol = value
	case teField:
		eachToken(value, func(t []byte) { h.trailers = h.trailers || equalFold(t, "trailers") })
	case keepAliveField:
		h.keepAliveFor = value
	case forwardedField:
		if equalFold(name, "x-forwarded-proto") {
			h.forwardedProto = value
		} else if equalFold(name, "x-forwarded-for") {
			h.addForwardedFor(value)
		}
	case claimField:
		h.hasClaims = true
	}
	// The HTTP/2 side has removed such fields of its client, so those in a request of the translator are this proxy's.
	isOwn := h.isPrepared && (f == forwardedField || f == hopField)
	if f.isForwarded() || isOwn {
		h.lines = append(h.lines, line)
	}
	return true
}

// addForwardedFor joins several fields into one list (RFC 9110, section 5.3). A single one needs no copy.
func (h *headers) addForwardedFor(value []byte) {
	if h.forwardedFor == nil {
		h.forwardedFor = value
		return
	}
	h.forwardedFor = slices.Concat(h.forwardedFor, []byte(","), value)
}

// connection parses the options of a Connection field.
func (h *headers) connection(value []byte) {
	eachToken(value, func(t []byte) {
		switch {
		case equalFold(t, "close"):
			h.close = true
		case equalFold(t, "keep-alive"):
			h.keepAlive = true
		case equalFold(t, "upgrade"):
			h.upgrade = true
		default:
			if f, _ := fieldOf(t); f == otherField || f == claimField { // it must not remove Content-Length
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
