package spec

// checkTTL checks a stack's ttl, and that no other stack can keep it from being removed.
func (v *validator) checkTTL() {
	s := v.spec
	if s.Ttl == nil {
		return
	}
	if s.Ttl.AsDuration() <= 0 {
		v.problem(s.Origin, "stack %q: ttl must be longer than 0s; leave it out for a stack that stays", s.Name)
	}
	for _, n := range s.Networks {
		if n.Shared && !IsInOtherStack(n.Name) {
			v.problem(n.Origin, "network %q: a stack with a ttl can't share a network, since its users would keep "+
				"the stack from being removed; declare the network in a stack without a ttl", n.Name)
		}
	}
}
