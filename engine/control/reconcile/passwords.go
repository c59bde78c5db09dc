package reconcile

import (
	"maps"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// A database gets a new password before its clients do, and an automatic rollback takes it from the clients first. So
// it has to accept both values until no task has the other one, and the release can't be rolled back any more.
//
// Those other values are part of the database's revision, so they come and go by reloads. The dispatcher lists them in
// OtherPasswordsFile, and the scripts of mariadb() apply that.

// OtherPasswordsFile is the path of a file among the library's scripts.
const OtherPasswordsFile = "/opt/orch/also-accepted"

// otherPasswordsInterval is how often a database with other passwords is planned for. A client that ends only causes a
// plan if it has declared its dependency.
const otherPasswordsInterval = 5 * time.Second

// AcceptsOtherPasswords reports whether a task has OtherPasswordsFile.
func AcceptsOtherPasswords(t *api.TaskSpec) bool {
	return slices.ContainsFunc(t.GetConfigs(), func(f *api.FileRef) bool { return f.Path == OtherPasswordsFile })
}

// ListedPasswords returns the digests of the values that OtherPasswordsFile lists for a secret of a task with the
// revision r. It lists none if the secret's own file has the only value, and can't change.
func ListedPasswords(r *api.Revision, secret *api.FileRef) []string {
	others := otherPasswords(r, secret)
	if len(others) == 0 && secret.OnChange == "" {
		return nil
	}
	return append([]string{secret.Digest}, others...)
}

// otherPasswords returns the digests of the other values that a revision has for one of its task's secrets.
func otherPasswords(r *api.Revision, secret *api.FileRef) []string {
	return strings.Fields(r.GetDigests()[otherPasswordsKey(secret)])
}

// otherPasswordsKey returns a key for Revision.Digests. All other keys are paths.
func otherPasswordsKey(secret *api.FileRef) string { return "other values of " + secret.Name }

// withOtherPasswords returns the revision of a service with the other passwords that it has to accept, or nil if there
// are none.
func withOtherPasswords(v state.View, svc *api.Service, declared *api.Revision) *api.Revision {
	if !AcceptsOtherPasswords(svc.Spec.Task) {
		return nil
	}
	needed := neededSecretValues(v, svc.Stack)
	others := map[string]string{}
	for _, secret := range spec.Revised(svc.Spec.Task, declared).Secrets {
		delete(needed[secret.Name], secret.Digest)
		if digests := needed[secret.Name]; len(digests) > 0 {
			others[otherPasswordsKey(secret)] = strings.Join(slices.Sorted(maps.Keys(digests)), " ")
		}
	}
	if len(others) == 0 {
		return nil
	}
	r := &api.Revision{Digests: others}
	maps.Copy(r.Digests, declared.Digests)
	r.Id = spec.Hash(r)[:len(declared.Id)]
	return r
}

// neededSecretValues returns the digests that a stack's tasks have, are about to get or may return to, by the secret's
// name. Consoles don't count, or a forgotten terminal would keep a leaked password valid.
func neededSecretValues(v state.View, stack string) map[string]map[string]bool {
	needed := map[string]map[string]bool{}
	add := func(t *api.TaskSpec) {
		for _, secret := range t.GetSecrets() {
			if needed[secret.Name] == nil {
				needed[secret.Name] = map[string]bool{}
			}
			needed[secret.Name][secret.Digest] = true
		}
	}
	// A service only gets its new spec when its rollout begins, and gets the old one back before its tasks do.
	if release := v.Release(stack, v.Stack(stack).GetRelease()); release != nil && release.Outcome == "" {
		for _, svc := range release.Spec.Services {
			add(svc.Task)
		}
	}
	for _, svc := range v.ServicesOf(stack) {
		if !svc.Removed {
			add(svc.Spec.Task)
			add(svc.StableSpec.GetTask())
		}
		for _, t := range v.TasksOf(svc.Id) {
			if state.Live(t) {
				add(spec.Revised(v.Version(svc.Id, t.Version).GetTask(), t.Revision))
			}
		}
	}
	return needed
}
