package draft

import (
	"fmt"

	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/state"
)

// ttlOf returns the ttl of a stack, or nil. The newest release has set it, even if that was rolled back.
func ttlOf(v state.View, stack string) *durationpb.Duration {
	return v.Release(stack, v.Stack(stack).GetRelease()).GetSpec().GetTtl()
}

// settleTTL refuses a playbook's ttl that the stack can't get. Only a playbook changes the ttl, so a rollback keeps it.
func (d *Draft) settleTTL(v state.View) error {
	s := d.Release.Spec
	if !d.isFromPlaybook() {
		s.Ttl = ttlOf(v, s.Name)
	}
	if err := v.CheckTTL(s); err != nil {
		return refusal(Blocked, fmt.Errorf("%s: %w", s.Origin, err))
	}
	return nil
}

// IsRenewal reports whether the draft is a playbook's with a ttl. Then it is worth a release even if it changes
// nothing, since that moves the deadline.
func (d *Draft) IsRenewal() bool { return d.isFromPlaybook() && d.Release.Spec.Ttl != nil }
