// Package redact removes from messages of the API what their readers may not see: the values of stacks, for those who
// may not deploy them, and all other stacks, for operators who are limited to some. It goes by the fields that hold
// them, and never by what a variable or a file is called. All functions are pure, and return copies.
package redact

import (
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Header asks for responses without values, although the caller may see them.
const Header = "Orch-Redact"

// Redactor removes values from messages. It belongs to one goroutine.
type Redactor struct {
	// View has the values that prose may quote. It may be replaced with a later one between two messages.
	View state.View
	// Published, if set, returns the digests of a stack's configs that everybody may read.
	Published func(v state.View, stack string) map[string]bool
	// RedactsLogs makes the output of tasks count as prose.
	RedactsLogs bool

	concealers map[string]*concealer      // by stack
	published  map[string]map[string]bool // likewise, for the present message
	planned    *api.Plan                  // has values that View lacks
	onlyFields bool
}

// Fields returns a message without the fields that hold values. It leaves its prose as it is.
func Fields[M proto.Message](m M) M { return (&Redactor{onlyFields: true}).Redact(m, "").(M) }

// Redact returns a message without values. stack is the one that it is about, unless its parts say so themselves.
func (r *Redactor) Redact(m proto.Message, stack string) proto.Message {
	if response, isPlan := m.(*api.PlanResponse); isPlan {
		r.planned = response.Plan
	}
	r.published = map[string]map[string]bool{}
	m = proto.Clone(m)
	r.redact(m.ProtoReflect(), stack)
	return m
}

func (r *Redactor) redact(m protoreflect.Message, stack string) {
	if owner := stackOf(m); owner != "" {
		stack = owner
	}
	switch m := m.Interface().(type) {
	case *api.Change:
		withholdChangedValues(m)
		return
	case *api.ConfigSpec:
		if r.isPublished(stack, m) {
			return
		}
	case *api.Probe:
		if m.Type == api.ProbeTraffic {
			return // its query is the name of one of orch's metrics
		}
	case *api.Image:
		m.Config = nil // clients parse it
	case *api.LogLine:
		if !r.RedactsLogs {
			return
		}
	case *api.Event:
		r.withholdIfOutdated(m)
	}
	for f := range m.Range {
		switch {
		case !isText(f):
			eachChild(m, f, func(child protoreflect.Message) { r.redact(child, stack) })
		case classOf(f) == value:
			withhold(m, f)
		case classOf(f) == prose && stack != "" && !r.onlyFields:
			editTexts(m, f, r.concealerOf(stack).Conceal)
		}
	}
}

// withhold replaces the values in a field.
func withhold(m protoreflect.Message, f protoreflect.FieldDescriptor) {
	switch {
	case f.Name() == "params_json":
		m.Set(f, protoreflect.ValueOfString("{}")) // clients parse it
	case f.Name() == "labels":
		labels := m.Get(f).Map()
		for key := range labels.Range {
			if !isOwnLabel(key.String()) {
				labels.Set(key, protoreflect.ValueOfString(spec.Withheld))
			}
		}
	default:
		if f.IsList() {
			m.Get(f).List().Truncate(1)
		}
		editTexts(m, f, func(string) string { return spec.Withheld })
	}
}

// isOwnLabel reports whether orch sets a label itself, to record that a stack comes from a Compose file.
func isOwnLabel(key string) bool {
	return key == spec.ComposeLabel || key == spec.ComposeSemanticsLabel
}

func (r *Redactor) isPublished(stack string, c *api.ConfigSpec) bool {
	if r.Published == nil || !spec.IsDeclaredPublic(c) {
		return false
	}
	if r.published[stack] == nil {
		r.published[stack] = r.Published(r.View, stack)
	}
	return r.published[stack][c.Digest]
}

// withholdIfOutdated removes the message of an event if the state no longer has the values that it may quote.
func (r *Redactor) withholdIfOutdated(e *api.Event) {
	quotesNoTask := strings.HasPrefix(e.Type, "stack.") || e.Scope == api.ScopeVolume
	if e.Stack == "" || e.Message == "" || quotesNoTask || r.onlyFields {
		return
	}
	kept := r.View.Releases(e.Stack)
	if len(kept) == 0 || (e.Index != 0 && e.Time.AsTime().Before(kept[0].CreatedAt.AsTime())) {
		e.Message = spec.Withheld
	}
}
