package rules

import (
	"bytes"
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"
)

// A request whose path a task may read as the path of a stricter rule of the same service has to pass both rules.

// canApply reports whether a stricter rule can be applied to a request that r takes. r may be nil.
func (r *Rule) canApply(o *Rule) bool {
	if r == nil || r.Service != o.Service || o.StripPath && o.path != "" {
		return false
	}
	// An authentication service reads the path in its own way, and may take "/Admin" for a public page.
	return o.ForwardAuth == nil || proto.Equal(o.ForwardAuth, r.ForwardAuth) && (o.Cors != nil || r.Cors == nil)
}

// with returns a rule that leads where r does, and also has the guards and the header fields of o.
func (r *Rule) with(o *Rule) *Rule {
	if slices.Contains(r.stricter, o) {
		return r
	}
	both := *r
	both.stricter, both.clients = append(slices.Clip(r.stricter), o), cmp.Or(r.clients, o.clients)
	both.requests, both.responses = r.requests.then(o.requests), r.responses.then(o.responses)
	both.MaxBody = min(cmp.Or(r.MaxBody, o.MaxBody), cmp.Or(o.MaxBody, r.MaxBody))
	return &both
}

// then returns the changes of f followed by the changes of o.
func (f Fields) then(o Fields) Fields {
	kept := slices.DeleteFunc(slices.Clone(f.Lines), func(line []byte) bool {
		name, _, _ := bytes.Cut(line, []byte(":"))
		return o.Replaces(name)
	})
	return Fields{names: slices.Concat(f.names, o.names), Lines: append(kept, o.Lines...), ofRequest: f.ofRequest}
}
