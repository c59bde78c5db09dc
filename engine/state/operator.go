package state

import (
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// putOperator creates an operator, or changes the role or key of one.
func (w *writer) putOperator(o *api.Operator) error {
	switch {
	case o.GetName() == "" || o.KeyDigest == "":
		return refuse(Invalid, "an operator needs a name and a key")
	case o.Role != api.RoleAdmin && o.Role != api.RoleDeploy && o.Role != api.RoleView:
		return refuse(Invalid, "an operator's role is admin, deploy or view, not %q", o.Role)
	}
	o = proto.CloneOf(o)
	o.CreatedAt = w.now
	if old := w.Operator(o.Name); old != nil {
		o.CreatedAt = old.CreatedAt
		if w.set >= keepsLogins && o.Login != "" && o.Login == old.Login { // the same person has logged in again
			o.OtherKeys = withKey(old.OtherKeys, old.KeyDigest)
		}
	}
	w.put(operatorTable, o)
	w.pruneAllowance(ownHolder(o.Name)) // it may no longer be limited to stacks
	return nil
}

// keepsLogins is the command set since which an operator can be logged in at several places.
const keepsLogins = 10

// maxOtherKeys is how many keys an operator may have besides the one of its newest login.
const maxOtherKeys = 8

// withKey returns the other keys of an operator, newest first, with one more. If there are too many, the oldest login
// ends.
func withKey(keys []string, key string) []string {
	return append([]string{key}, keys[:min(len(keys), maxOtherKeys-1)]...)
}

// addOperatorKey adds the key of a further login. An operator with another main key counts as removed, because the
// credential that asked for the login has been replaced.
func (w *writer) addOperatorKey(m *api.AddOperatorKey) error {
	o := w.Operator(m.GetName())
	if o == nil || o.KeyDigest != m.KeyDigest {
		return refuse(NotFound, "operator %q was removed", m.GetName())
	}
	o = proto.CloneOf(o)
	o.OtherKeys = withKey(o.OtherKeys, m.OtherKey)
	w.put(operatorTable, o)
	return nil
}

// removeOperator may remove the last admin: whoever can open an engine's own socket is always an
// admin.
func (w *writer) removeOperator(r *api.RemoveOperator) error {
	o := w.Operator(r.GetName())
	if o == nil {
		return refuse(NotFound, "no operator %q", r.GetName())
	}
	w.delete(operatorTable, o)
	w.pruneAllowance(ownHolder(o.Name))
	return nil
}

// putLogin changes how operators log in. Those who have logged in stay until their certificates expire.
func (w *writer) putLogin(s *api.LoginSettings) error {
	old := w.Cluster()
	if old == nil {
		return refuse(NotFound, "there is no cluster yet")
	}
	c := proto.CloneOf(old)
	c.Login = s
	if s.GetIssuer() == "" { // this turns logins off
		c.Login = nil
	}
	w.put(clusterTable, c)
	for _, r := range old.Login.GetRoles() {
		w.pruneAllowance(GroupHolder + r.GetGroup())
	}
	return nil
}
