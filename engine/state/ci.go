package state

import (
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// CiHolder returns the holder of the operators that a rule admits. Their names start with it, too.
func CiHolder(rule string) string { return TrustHolder + rule }

// CiRules returns the rules by which jobs of CI systems log in, sorted by name.
func (v View) CiRules() []*api.CiRule { return list[*api.CiRule](v, ciRuleTable, "") }

// CiRule returns a rule by which jobs of a CI system log in, or nil.
func (v View) CiRule(name string) *api.CiRule { return get[*api.CiRule](v, ciRuleTable, name) }

// CiTokens returns the tokens of CI systems that have been used.
func (v View) CiTokens() []*api.CiToken { return list[*api.CiToken](v, ciTokenTable, "") }

// putCiRule stores a rule. Replacing a rule ends its logins, because they may have rights that the new rule doesn't
// give.
func (w *writer) putCiRule(r *api.CiRule) error {
	if r.GetName() == "" || r.Issuer == "" || r.Role == "" {
		return refuse(Invalid, "a trust rule needs a name, an issuer and a role")
	}
	r = proto.CloneOf(r)
	r.CreatedAt = w.now
	w.endCiLogins(r.Name)
	w.put(ciRuleTable, r)
	w.pruneAllowance(CiHolder(r.Name)) // the new rule may not be limited to stacks
	return nil
}

func (w *writer) removeCiRule(m *api.RemoveCiRule) error {
	r := w.CiRule(m.GetName())
	if r == nil {
		return refuse(NotFound, "no trust rule %q; `orch cluster trust ls` lists them", m.GetName())
	}
	w.endCiLogins(r.Name)
	w.delete(ciRuleTable, r)
	w.pruneAllowance(CiHolder(r.Name))
	return nil
}

// endCiLogins removes the operators that a rule has admitted. Their tokens remain used.
func (w *writer) endCiLogins(rule string) {
	for _, o := range w.Operators() {
		if o.Holder == CiHolder(rule) {
			w.delete(operatorTable, o)
		}
	}
}

// admitCi logs a CI job in as a temporary operator, and records its token as used. The operator is named after the
// token's id, so an operator with that name also shows that the token was used.
func (w *writer) admitCi(m *api.AdmitCi) error {
	rule := w.CiRule(m.GetRule().GetName())
	token, o := m.GetToken(), m.GetOperator()
	switch {
	case token.GetId() == "" || token.ExpiresAt == nil || o.GetExpiresAt() == nil:
		return refuse(Invalid, "a CI login needs a token and an operator that both expire")
	case rule == nil || !proto.Equal(rule, m.Rule):
		return refuse(Stale, "trust rule %q has changed meanwhile: log in again", m.GetRule().GetName())
	case w.hasPassed(token.ExpiresAt):
		return refuse(Invalid, "the CI token has expired")
	case get[*api.CiToken](w.View, ciTokenTable, token.Id) != nil || w.Operator(o.Name) != nil:
		return refuse(InUse, "the CI token has already been used: a token works once, so log in once in each job")
	}
	o = proto.CloneOf(o)
	o.Holder = CiHolder(rule.Name)
	if err := w.putOperator(o); err != nil {
		return err
	}
	w.put(ciTokenTable, token)
	return nil
}

// expireCi deletes the temporary operators and the used tokens that have expired. admitCi refuses an expired token
// anyway, so its row is no longer needed.
func (w *writer) expireCi() {
	for _, o := range w.Operators() {
		if w.hasPassed(o.ExpiresAt) {
			w.delete(operatorTable, o)
		}
	}
	for _, t := range w.CiTokens() {
		if w.hasPassed(t.ExpiresAt) {
			w.delete(ciTokenTable, t)
		}
	}
}
