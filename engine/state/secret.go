package state

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// forgetsSecrets is the command set since which the values of a stack's secrets are deleted with
// the last release that refers to them. Before, they stayed until the stack was removed.
const forgetsSecrets = 5

// returnsSecrets is the command set since which a rotated secret returns to its earlier value when the
// release that brought the new one is rolled back.
const returnsSecrets = 5

// retiredFor is how long a value of a secret of the cluster is kept at least after another one became
// current: releases that were evaluated before may still refer to it.
const retiredFor = time.Hour

// SecretID returns the id of a secret, without the digest of its value: one of a stack, or (stack
// "") one of the cluster, created with `orch secret create`.
func SecretID(stack, name string) string { return stack + "/" + name }

func (w *writer) putSecret(s *api.SecretValue) error {
	if s.GetName() == "" || len(s.Sealed) == 0 {
		return refuse(Invalid, "a secret needs a name and a sealed value")
	}
	s = proto.CloneOf(s)
	s.Id, s.CreatedAt = SecretID(s.Stack, s.Name)+"@"+s.Digest, w.now
	if s.External {
		w.putOwnSecret(s)
	} else {
		w.makeCurrent(s)
	}
	return nil
}

// makeCurrent writes a value of a secret as the one that new releases get.
func (w *writer) makeCurrent(s *api.SecretValue) {
	isExternal := s.External || w.HasOwnSecret(s.Stack, s.Name)
	for _, other := range w.SecretValues(s.Stack, s.Name) {
		if other.Current && other.Digest != s.Digest {
			other = proto.CloneOf(other)
			other.Current = false
			if w.set >= returnsSecrets {
				other.RetiredAt = w.now
			}
			w.put(secretTable, other)
		}
	}
	s = proto.CloneOf(s)
	s.Current, s.RetiredAt, s.External = true, nil, isExternal
	w.put(secretTable, s)
}

// returnSecrets makes the values current again that r had replaced, or a release that r superseded. Values
// that have come through a release stay.
func (w *writer) returnSecrets(r *api.Release) {
	if w.set < returnsSecrets {
		return
	}
	stable := w.Stack(r.Stack).GetStableRelease()
	for _, s := range w.Secrets() {
		if !s.Current {
			continue
		}
		from := s
		for s.Replaces != "" && s.ReleasedIn == r.Stack && s.Release > stable && s.Release <= r.Number {
			before := w.secretValue(s.Stack, s.Name, s.Replaces)
			if before == nil {
				break
			}
			again := before.Release >= s.Release // it became current again later; before s, it was proven
			if s = before; again {
				break
			}
		}
		if s != from {
			w.makeCurrent(s)
		}
	}
}

// settlesSecrets is the command set since which values forget the releases of a stack that is gone.
const settlesSecrets = 12

// settleSecrets detaches values from the releases of a stack that is gone. A new stack of that name counts its releases
// from 1 again, and its rollbacks must not undo rotations that it never made.
func (w *writer) settleSecrets(stack string) {
	if w.set < settlesSecrets {
		return
	}
	for _, s := range slices.Concat(w.secretsOf(""), w.secretsOf(stack)) {
		if s.ReleasedIn == stack {
			s = proto.CloneOf(s)
			s.ReleasedIn, s.Release = "", 0
			w.put(secretTable, s)
		}
	}
}

// secretValue returns a kept value of a secret by its digest, or nil.
func (v View) secretValue(stack, name, digest string) *api.SecretValue {
	for _, s := range v.SecretValues(stack, name) {
		if s.Digest == digest {
			return s
		}
	}
	return nil
}

// SecretValues returns the kept values of a secret; one is current.
func (v View) SecretValues(stack, name string) []*api.SecretValue {
	return list[*api.SecretValue](v, secretTable, SecretID(stack, name)+"@")
}

// CurrentSecret returns the value that new tasks get, or nil if the secret has none.
func (v View) CurrentSecret(stack, name string) *api.SecretValue {
	for _, s := range v.SecretValues(stack, name) {
		if s.Current {
			return s
		}
	}
	return nil
}

func (w *writer) removeSecret(r *api.RemoveSecret) error {
	stack, name := spec.SplitServiceID(r.GetId())
	if at := w.CurrentSecret(stack, name).GetExpiresAt(); r.GetExpired() &&
		(at == nil || w.now.AsTime().Before(at.AsTime())) {
		return refuse(Stale, "secret %q has not expired", r.Id)
	}
	if stack != "" && w.HasOwnSecret(stack, name) {
		return w.removeOwnSecret(r, stack, name)
	}
	values := w.SecretValues(stack, name)
	if len(values) == 0 {
		return refuse(NotFound, "no secret %q", name)
	}
	onlyUsesOwn := map[string]bool{}
	for _, st := range w.Stacks() {
		onlyUsesOwn[st.Name] = stack == "" && w.HasOwnSecret(st.Name, name) && !w.usesSecret(st.Name, "", name)
	}
	for _, svc := range w.Services() {
		if onlyUsesOwn[svc.Stack] {
			continue
		}
		for _, ref := range svc.Spec.GetTask().GetSecrets() {
			if ref.Name == name && (stack == "" || svc.Stack == stack) {
				return refuse(InUse, "secret %q is in use by service %q", name, svc.Id)
			}
		}
		for _, r := range svc.Spec.GetRoutes() {
			if slices.Contains(spec.RouteSecrets(r), name) && (stack == "" || svc.Stack == stack) {
				return refuse(InUse, "secret %q is in use by a route of service %q", name, svc.Id)
			}
		}
	}
	for _, h := range w.Webhooks() {
		if h.Secret == r.Id {
			return refuse(InUse, "secret %q is in use by webhook %q", name, h.Name)
		}
	}
	for _, s := range values {
		w.delete(secretTable, s)
	}
	if rotation := w.SecretRotation(name); rotation != nil && stack == "" {
		w.delete(secretRotationTable, rotation)
	}
	return nil
}

// forgetSecrets deletes the values of a stack's own secrets that no kept release and no version in
// use refers to. Only a new release may call this: one that was evaluated before relies on the values
// that existed then, and is stale now. Secrets that operators created stay: only their
// earlier values are deleted, once no stack refers to them and no rotation may return to them.
func (w *writer) forgetSecrets(stack string) {
	used := map[secretUse]bool{}
	w.secretsIn(stack, used)
	for _, s := range w.secretsOf(stack) {
		if !used[secretUse{s.Name, s.Digest}] && !w.opensVolumes(s) && !isOwnSecret(s) {
			w.delete(secretTable, s)
		}
	}
	var retired []*api.SecretValue
	for _, s := range w.secretsOf("") {
		if !s.Current && w.now.AsTime().Sub(s.RetiredAt.AsTime()) > retiredFor {
			retired = append(retired, s)
		}
	}
	if retired == nil {
		return
	}
	for _, st := range w.Stacks() {
		w.secretsIn(st.Name, used)
	}
	for _, r := range w.OpenSecretRotations() {
		used[secretUse{r.Name, r.Replaced}] = true
	}
	for _, s := range retired {
		if !used[secretUse{s.Name, s.Digest}] {
			w.delete(secretTable, s)
		}
	}
}

// secretUse is a value of a secret, as specifications refer to it.
type secretUse struct{ name, digest string }

// secretsIn adds the values that a stack's kept releases and the versions of its services refer to.
func (v View) secretsIn(stack string, used map[secretUse]bool) {
	for _, r := range v.Releases(stack) {
		for _, s := range r.Spec.GetSecrets() {
			used[secretUse{s.Name, s.Digest}] = true
		}
	}
	for _, svc := range v.ServicesOf(stack) {
		for _, version := range v.versionsOf(svc.Id) {
			for _, ref := range version.Task.GetSecrets() {
				used[secretUse{ref.Name, ref.Digest}] = true
			}
		}
	}
}

// SecretUsers returns the ids of the services whose tasks or routes have each value of a secret, or will have
// it, by the value's digest.
func (v View) SecretUsers() map[string][]string {
	all := map[string][]string{}
	for _, svc := range v.Services() {
		for digest, is := range v.secretDigests(svc) {
			if is {
				all[digest] = append(all[digest], svc.Id)
			}
		}
	}
	return all
}

// HasSecretUser reports whether a service of a stack is among the SecretUsers of any value of a secret. The secret's
// owner is the stack itself, or "" for the cluster.
func (v View) HasSecretUser(stack, owner, name string) bool {
	values := v.SecretValues(owner, name)
	return len(values) > 0 && slices.ContainsFunc(v.ServicesOf(stack), func(svc *api.Service) bool {
		used := v.secretDigests(svc)
		return slices.ContainsFunc(values, func(s *api.SecretValue) bool { return used[s.Digest] })
	})
}

// secretDigests returns whether a service is among the SecretUsers of each digest. It only reads the tasks if they may
// have other values than the service declares.
func (v View) secretDigests(svc *api.Service) map[string]bool {
	used := map[string]bool{}
	for _, ref := range svc.Spec.GetTask().GetSecrets() {
		used[ref.Digest] = !svc.Removed
	}
	for _, r := range svc.Spec.GetRoutes() {
		for _, digest := range r.Digests {
			used[digest] = !svc.Removed
		}
	}
	mayDiffer := func(ref *api.FileRef) bool { return ref.OnChange != "" || !used[ref.Digest] }
	if !v.hasVersion(svc.Id, func(t *api.TaskSpec) bool { return slices.ContainsFunc(t.GetSecrets(), mayDiffer) }) {
		return used
	}
	for _, t := range append(v.TasksOf(svc.Id), v.ConsolesOf(svc.Id)...) {
		if Live(t) {
			for _, ref := range spec.Revised(v.Version(svc.Id, t.Version).GetTask(), t.Revision).GetSecrets() {
				used[ref.Digest] = true
			}
		}
	}
	return used
}

// secretsOf returns the values of all of a stack's own secrets.
func (v View) secretsOf(stack string) []*api.SecretValue {
	return list[*api.SecretValue](v, secretTable, SecretID(stack, ""))
}
