package rules

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/proto"
)

// A request whose path a task may read as the path of a stricter rule of the same service has to pass both rules.

// canApply reports whether a stricter rule can be applied to a request that r takes. r may be nil.
func (r *Rule) canApply(o *Rule) bool {
	if r == nil || r.Service != o.Service {
		return false
	}
	if o.stripsPath() {
		return false // Strip only removes a path that is spelled as in the rule
	}
	if o.ForwardAuth == nil {
		return true
	}
	// An authentication service reads the path in its own way, and may take "/Admin" for a public page. So it has to
	// be one that r asks anyway, about all requests that o would.
	exemptsMorePreflights := r.Cors != nil && o.Cors == nil
	return proto.Equal(o.ForwardAuth, r.ForwardAuth) && !exemptsMorePreflights
}

// with returns a rule that leads where r does, and also has the guards and the header fields of o.
func (r *Rule) with(o *Rule) *Rule {
	if slices.Contains(r.stricter, o) {
		return r
	}
	both := *r
	both.stricter = append(slices.Clip(r.stricter), o) // into a new array, as other requests share r
	// AnswerAllowed checks the guards of o through stricter. The fields below are copied because they also matter
	// afterward: tasks get the client's certificate, and a body of unknown size is limited while it is read.
	if r.clients == nil {
		both.clients = o.clients
	}
	both.requests = r.requests.then(o.requests)
	both.responses = r.responses.then(o.responses)
	if r.MaxBody == 0 {
		both.MaxBody = o.MaxBody
	} else if o.MaxBody != 0 {
		both.MaxBody = min(r.MaxBody, o.MaxBody)
	}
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

// hasGuards reports whether the rule keeps some requests from its tasks.
func (r *Rule) hasGuards() bool { return !r.Passthrough && r.isStricterThan(nil) }

// isStricterThan reports whether r may refuse a request that other accepts. If other is nil, it accepts all.
func (r *Rule) isStricterThan(other *Rule) bool {
	needsCredentials := len(r.Users) > 0 || r.ForwardAuth != nil
	if other == nil {
		checksClient := needsCredentials || len(r.Allow) > 0 || r.Certified
		hasLimits := r.RateLimit != nil || r.MaxBody > 0
		return checksClient || hasLimits || r.Maintenance != nil
	}
	switch {
	case len(r.Allow) > 0 && !slices.Equal(r.Allow, other.Allow),
		len(r.Users) > 0 && !slices.Equal(r.Users, other.Users),
		r.Certified && (!other.Certified || r.clients.digest != other.clients.digest),
		r.ForwardAuth != nil && !proto.Equal(r.ForwardAuth, other.ForwardAuth):
		return true // the rules admit different clients
	case r.RateLimit != nil:
		return true // even if the limits are equal, as each rule counts for itself
	case r.Maintenance != nil && !proto.Equal(r.Maintenance, other.Maintenance):
		return true
	case r.MaxBody > 0 && (other.MaxBody == 0 || other.MaxBody > r.MaxBody):
		return true
	}
	// A rule with cors lets preflight requests pass without credentials.
	return needsCredentials && r.Cors == nil && other.Cors != nil
}
