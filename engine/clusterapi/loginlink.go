package clusterapi

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/membership/enroll"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/state"
)

// linkLife is how long the key of a login link is valid.
const linkLife = 10 * time.Minute

// links has the login links that weren't used yet, the newest one of each operator. Only the leader that created a link
// knows it, so it can't be used twice.
type links struct {
	mu    sync.Mutex
	byKey map[string]link
}

type link struct {
	operator  *api.Operator // as it was when the link was created
	expiresAt time.Time
}

// add replaces an operator's link with a new one, and returns its key, which is a random token.
func (l *links) add(o *api.Operator) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byKey == nil {
		l.byKey = map[string]link{}
	}
	maps.DeleteFunc(l.byKey, func(_ string, old link) bool { return old.operator.Name == o.Name })
	key := rand.Text()
	l.byKey[key] = link{o, time.Now().Add(linkLife)}
	return key
}

// take returns the operator of a link, once, or nil.
func (l *links) take(key string) *api.Operator {
	l.mu.Lock()
	defer l.mu.Unlock()
	found, ok := l.byKey[key]
	delete(l.byKey, key)
	if !ok || time.Now().After(found.expiresAt) {
		return nil
	}
	return found.operator
}

// CreateLoginLink returns a key with which an operator can log in once, elsewhere.
func (s *Server) CreateLoginLink(
	ctx context.Context, r *connect.Request[api.CreateLoginLinkRequest],
) (*connect.Response[api.CreateLoginLinkResponse], error) {
	v, by := s.Store.View(), ca.From(ctx)
	name := cmp.Or(r.Msg.Operator, by.ID)
	o := v.Operator(name)
	switch {
	case !canCreateLink(v, by, name):
		return nil, connect.NewError(connect.CodePermissionDenied,
			fmt.Errorf("only an admin, or %q with its own certificate, may create this link", name))
	case o == nil && r.Msg.Operator == "": // a caller on the daemon's socket has no operator of its own
		return nil, invalid("name the operator that the link is for: `orch operator ls` lists them")
	case o == nil:
		return nil, notFound(v, "operator", name)
	case o.Login != "": // a user of the identity provider or a CI job, whose login a link would prolong
		return nil, invalid("operator %q logs in with an account and needs no link", name)
	}
	audit.Describe(ctx, &api.AuditEntry{About: "operator " + name})
	if err := s.storeAuditEntry(ctx); err != nil {
		return nil, err
	}
	return connect.NewResponse(&api.CreateLoginLinkResponse{Key: s.links.add(o)}), nil
}

// canCreateLink reports whether a caller may create a login link for an operator.
func canCreateLink(v state.View, by ca.Identity, operator string) bool {
	if by.Local { // on the daemon's socket
		return true
	}
	caller := v.Operator(by.ID)
	// A login with a link only adds to the operator's OtherKeys. If those could create links, it would never end.
	usesMainKey := by.Key == caller.GetKeyDigest()
	if !usesMainKey {
		return false
	}
	return operator == by.ID || caller.GetRole() == api.RoleAdmin
}

// loginByLink gives the operator of a link a certificate for the public key in r.Csr, which becomes one of its
// OtherKeys.
func (s *Server) loginByLink(
	ctx context.Context, r *api.LoginRequest, publicKeyDigest string,
) (*connect.Response[api.OperatorCredentials], error) {
	o := s.links.take(r.LinkKey)
	if o == nil {
		return nil, connect.NewError(connect.CodeUnauthenticated, errors.New("this link was used or has expired"))
	}
	audit.Describe(ctx, &api.AuditEntry{By: o.Name, About: "operator " + o.Name, Detail: "with a link"})
	// KeyDigest is the expected main key, so the link is refused if the operator was replaced meanwhile.
	add := &api.AddOperatorKey{Name: o.Name, KeyDigest: o.KeyDigest, OtherKey: publicKeyDigest}
	if _, err := s.propose(ctx, &api.Command{Kind: &api.Command_AddOperatorKey{AddOperatorKey: add}}); err != nil {
		return nil, err
	}
	return s.credentials(o, r.Csr, enroll.LoginLife)
}
