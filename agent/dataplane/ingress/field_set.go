package ingress

import (
	"bytes"
	"maps"
	"net/http"
	"strings"
)

// fieldSet is the header fields of a request or a response: *headers for HTTP/1, and http.Header for HTTP/2.
type fieldSet interface {
	Get(name string) string
	Values(name string) []string
	Add(name, value string)
	Del(name string)
}

func (h *headers) Values(name string) (all []string) {
	for _, l := range h.lines {
		if len(l) > len(name) && l[len(name)] == ':' && is(l[:len(name)], name) {
			all = append(all, string(bytes.Trim(l[len(name)+1:], " \t")))
		}
	}
	return all
}

func (h *headers) Add(name, value string) { h.forward([]byte(name + ": " + value)) }
func (h *headers) Del(name string)        { h.drop(func(n []byte) bool { return is(n, name) }) }
func (h *headers) Get(name string) string { return string(h.value(name)) }

// names yields the name of each field.
func (h *headers) names(yield func(string) bool) {
	for _, l := range h.lines {
		if name, _, _ := bytes.Cut(l, colon); !yield(string(name)) {
			return
		}
	}
}

// asMap returns a copy of the fields to forward.
func (h *headers) asMap() http.Header {
	all := make(http.Header, len(h.lines))
	for _, l := range h.lines {
		name, value, _ := strings.Cut(string(l), ":")
		all.Add(name, strings.Trim(value, " \t"))
	}
	return all
}

// value returns the value of the first field of that name, or nil.
func (h *headers) value(name string) []byte {
	for _, l := range h.lines {
		if n, value, _ := bytes.Cut(l, colon); is(n, name) {
			return bytes.Trim(value, " \t")
		}
	}
	return nil
}

// forward adds a field, unless it is nil.
func (h *headers) forward(line []byte) {
	if line != nil {
		h.lines = append(h.lines, line)
	}
}

// joined returns the values of all fields with a name as one list.
func joined(f fieldSet, name string) string { return strings.Join(f.Values(name), ",") }

// hasElement reports whether the fields with a name list an element, in any case.
func hasElement(f fieldSet, name, element string) bool {
	for e := range strings.SplitSeq(joined(f, name), ",") {
		if strings.EqualFold(strings.TrimSpace(e), element) {
			return true
		}
	}
	return false
}

// replaceFields removes some fields and adds others. As a method of fieldSet, it would make callers allocate isRemoved.
func replaceFields(f fieldSet, isRemoved func(name string) bool, lines []string) {
	switch h := f.(type) {
	case *headers:
		h.drop(func(name []byte) bool { return isRemoved(string(name)) })
	case http.Header:
		maps.DeleteFunc(h, func(name string, _ []string) bool { return isRemoved(name) })
	}
	for _, l := range lines {
		name, value, _ := strings.Cut(l, ": ")
		f.Add(name, value)
	}
}
