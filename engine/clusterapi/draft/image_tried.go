package draft

import (
	"fmt"
	"slices"

	"orch/engine/image/tags"
	"orch/engine/state"
)

// warnIfTriedBefore warns if the image that a tag now resolves to has a bad record.
func (d *Draft) warnIfTriedBefore(v state.View, tag, digest string) {
	if record := badRecordOf(v, d.Release.Stack, tag, digest); record != "" {
		d.warnf("warning: the new image of %s is one that %s.", tag, record)
	}
}

// badRecordOf returns a relative clause on why a stack may not want an image of a tag, or "" if nothing is known.
func badRecordOf(v state.View, stack, tag, digest string) string {
	isRunning := func(use tags.Use) bool { return use.Tag == tag && use.Digest == digest }
	if digest == "" || slices.ContainsFunc(tags.Uses(v, stack), isRunning) {
		return ""
	}
	harm := tags.Harm{View: v}
	if r := harm.ReleaseOf(digest); r != nil {
		return fmt.Sprintf("has left stack %s in need of an operator, in its release %d", r.Stack, r.Number)
	}
	if tags.HasHad(v, stack, tag, digest) {
		return fmt.Sprintf("the stack has tried before, and that failed, was rolled back or was replaced; see "+
			"`orch stack releases %s`", stack)
	}
	return ""
}
