package ingress

import (
	"bytes"
	"iter"
	"maps"
	"net/http"
	"slices"
	"strings"

	"orch/agent/dataplane/rules"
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
		if hasName(l, name) {
			all = append(all, string(valueOf(l, name)))
		}
	}
	return all
}

func (h *headers) Add(name, value string) { h.lines = append(h.lines, []byte(name+": "+value)) }
func (h *headers) Get(name string) string { return string(h.value(name)) }

func (h *headers) Del(name string) {
	h.lines = slices.DeleteFunc(h.lines, func(line []byte) bool { return hasName(line, name) })
}

// hasName reports whether a line is a field with this name.
func hasName(line []byte, name string) bool {
	return len(line) > len(name) && line[len(name)] == ':' && equalFold(line[:len(name)], name)
}

// valueOf returns the value in a line that has this name.
func valueOf(line []byte, name string) []byte { return bytes.Trim(line[len(name)+1:], " \t") }

// namesOf yields the name of each field.
func namesOf(f fieldSet) iter.Seq[string] {
	return func(yield func(string) bool) {
		switch h := f.(type) {
		case *headers:
			for _, l := range h.lines {
				if name, _, _ := bytes.Cut(l, colon); !yield(string(name)) {
					return
				}
			}
		case http.Header:
			maps.Keys(h)(yield)
		}
	}
}

// asMap returns the fields for reading.
func asMap(f fieldSet) http.Header {
	h, isHTTP1 := f.(*headers)
	if !isHTTP1 {
		return f.(http.Header)
	}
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
		if hasName(l, name) {
			return valueOf(l, name)
		}
	}
	return nil
}

// addLine adds a field, unless it is nil.
func addLine(f fieldSet, line []byte) {
	if line == nil {
		return
	}
	if h, isHTTP1 := f.(*headers); isHTTP1 {
		h.lines = append(h.lines, line)
		return
	}
	name, value, _ := strings.Cut(string(line), ": ")
	f.Add(name, value)
}

// dropFields removes some fields. isRemoved must not keep the name.
func dropFields(f fieldSet, isRemoved func(name []byte) bool) {
	switch h := f.(type) {
	case *headers:
		h.drop(isRemoved)
	case http.Header:
		b := make([]byte, 0, 64) // for all names, as converting each one would allocate
		maps.DeleteFunc(h, func(name string, _ []string) bool { return isRemoved(append(b, name...)) })
	}
}

// changeFields sets and removes the fields that a rule names.
func changeFields(f fieldSet, changes rules.Fields) {
	if changes.Any() {
		dropFields(f, changes.Replaces)
	}
	for _, line := range changes.Lines {
		addLine(f, line)
	}
}

// keepForwarded removes the fields of an HTTP/2 message that headers.read leaves out for HTTP/1.
func keepForwarded(h http.Header, in messageKind) (hasClaims bool) {
	for name := range h {
		f := fieldIn([]byte(name), in)
		hasClaims = hasClaims || f == claimField
		if !f.isForwarded() {
			delete(h, name)
		}
	}
	return hasClaims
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
