package rules

import (
	"bytes"
	"maps"
	"net/url"
	"slices"
	"strings"

	"orch/engine/api"
)

// Fields are changes of a message's header fields.
type Fields struct {
	names []string // in any case
	Lines [][]byte // fields to add, without line ends

	ofRequest bool // other spellings of names are removed, too
}

// fields returns the changes that set these fields. An empty value only removes its field.
func fields(set map[string]string) Fields {
	var f Fields
	for _, name := range slices.Sorted(maps.Keys(set)) {
		f.names = append(f.names, name)
		if value := set[name]; value != "" {
			f.Lines = append(f.Lines, []byte(name+": "+value))
		}
	}
	return f
}

// requestHeaders returns the fields that a rule sets in requests. If it strips its path, they include
// X-Forwarded-Prefix with that path.
func requestHeaders(r *api.Rule) map[string]string {
	const prefix = "X-Forwarded-Prefix"
	if !r.StripPath || r.Path == "/" {
		return r.RequestHeaders
	}
	set := map[string]string{prefix: (&url.URL{Path: r.Path}).EscapedPath()}
	for name := range r.RequestHeaders {
		if strings.EqualFold(name, prefix) {
			delete(set, prefix) // the rule's own value wins, in whatever case it writes the name
		}
	}
	maps.Copy(set, r.RequestHeaders)
	return set
}

// Replaces reports whether a field of the message is removed. In a request, Remote_User counts as Remote-User, as it
// does for CGI. The reverse doesn't hold, or a rule for Content_Length would remove what frames the request.
func (f Fields) Replaces(name []byte) bool {
	const punctuation = "_.!#$%&'*+^`|~" // all that a name may have, apart from "-"
	if f.ofRequest && bytes.ContainsAny(name, punctuation) {
		return isAmong(string(name), f.names)
	}
	return slices.ContainsFunc(f.names, func(n string) bool { return bytes.EqualFold([]byte(n), name) })
}

// Reserves reports whether the rule decides on a field of requests, so that clients can't send it. r may be nil.
func (r *Rule) Reserves(name []byte) bool {
	return r != nil && (r.requests.Replaces(name) || r.Copies(string(name)))
}

// Any reports whether there is anything to change.
func (f Fields) Any() bool { return len(f.names) > 0 }

// Requests returns the changes of requests to tasks.
func (r *Rule) Requests() Fields { return r.requests }

// Responses returns the changes of responses to clients.
func (r *Rule) Responses() Fields { return r.responses }
