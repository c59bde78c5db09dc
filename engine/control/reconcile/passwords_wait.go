package reconcile

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// A client doesn't start or reload with a new password until its database has reported a revision with that value. The
// agent only reports one once the server has applied it. A client is any task of the stack that has the same secret.

// passwordWaitInterval is how often a waiting client is planned for. Without depends_on, nothing else would do that.
const passwordWaitInterval = time.Second

// passwordWait returns the wait of a task that has a password which its database doesn't accept yet, or nil.
func (s *service) passwordWait(t *api.Task) *api.Wait {
	client := s.view.Version(s.svc.Id, t.Version).GetTask()
	if len(client.GetSecrets()) == 0 {
		return nil
	}
	if t.Revision != nil { // a task that this plan creates has none yet
		client = spec.Revised(client, t.Revision)
	}
	servers := s.databases.get(func() []*api.Service { return passwordServers(s.view, s.svc.Stack) })
	why := whyPasswordIsEarly(s.view, servers, client)
	if why == nil {
		return nil
	}
	s.wakeAt(s.now.Add(passwordWaitInterval))
	return s.newWait(why)
}

// passwordServers returns the services of a stack that can accept several passwords.
func passwordServers(v state.View, stack string) (servers []*api.Service) {
	for _, svc := range v.ServicesOf(stack) {
		if AcceptsOtherPasswords(svc.Spec.Task) && !svc.Removed {
			servers = append(servers, svc)
		}
	}
	return servers
}

// whyPasswordIsEarly returns which of the servers may still refuse a password of a client, or nil.
func whyPasswordIsEarly(v state.View, servers []*api.Service, client *api.TaskSpec) *api.Phrase {
	if AcceptsOtherPasswords(client) {
		return nil // it is a server, which would wait for itself
	}
	for _, server := range servers {
		for _, secret := range client.GetSecrets() {
			if mayRefuse(v, server, secret) {
				return phrase.AwaitsPassword(server.Name, secret.Name)
			}
		}
	}
	return nil
}

// mayRefuse reports whether a server has a running task that isn't known to accept a value of one of its secrets.
func mayRefuse(v state.View, server *api.Service, value *api.FileRef) bool {
	// The value of the last successful release is always accepted. So a client that has crashed needn't wait for a
	// server that is in the middle of a reload, or whose node is silent.
	if secretNamed(server.StableSpec.GetTask(), value.Name).GetDigest() == value.Digest {
		return false
	}
	for t := range v.EachTaskOf(server.Id) {
		if !state.Live(t) || t.Status.GetStartedAt() == nil {
			continue
		}
		task := spec.Revised(v.Version(server.Id, t.Version).GetTask(), t.Revision)
		own := secretNamed(task, value.Name)
		if own == nil {
			continue // the secret isn't one of its passwords
		}
		isListed := own.Digest == value.Digest || slices.Contains(otherPasswords(t.Revision, own), value.Digest)
		if !isListed || t.Status.Revision != t.Revision.GetId() {
			return true
		}
	}
	return false
}

// secretNamed returns a task's secret, or nil.
func secretNamed(t *api.TaskSpec, name string) *api.FileRef {
	for _, secret := range t.GetSecrets() {
		if secret.Name == name {
			return secret
		}
	}
	return nil
}
