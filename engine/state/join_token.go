package state

import (
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

func (w *writer) putToken(t *api.JoinToken) error {
	switch {
	case t.GetId() == "" || len(t.Hash) == 0 || t.ExpiresAt == nil:
		return refuse(Invalid, "a join token needs an id, a hash and an end")
	case t.Role != api.RoleEngine && t.Role != api.RoleAgent:
		return refuse(Invalid, "a join token is for role engine or agent, not %q", t.Role)
	case w.Token(t.Id) != nil:
		return refuse(InUse, "there is a join token %q already", t.Id)
	}
	t = proto.CloneOf(t)
	t.CreatedAt = w.now
	w.put(tokenTable, t)
	return nil
}

func (w *writer) removeTokens(r *api.RemoveTokens) error {
	switch {
	case r.GetRole() == "" && r.GetId() == "" && !r.GetExpired():
		return refuse(Invalid, "which join tokens: of a role, one by its id, or those that have expired")
	case r.Id != "" && w.Token(r.Id) == nil:
		return refuse(NotFound, "no join token %q", r.Id)
	}
	for _, t := range w.Tokens() {
		isNamed := t.Id == r.Id || t.Role == r.Role
		if isNamed || (r.Expired && w.hasPassed(t.ExpiresAt)) {
			w.delete(tokenTable, t)
		}
	}
	return nil
}
