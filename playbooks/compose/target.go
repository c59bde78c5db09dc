package compose

import (
	"slices"
	"strings"

	"orch/engine/api"
)

// Target is what an import knows about the cluster that the project is deployed to. With it, a deployed stack keeps its
// volumes, its secrets and the kinds of its mounts. The zero value is an unknown cluster.
type Target struct {
	// Local means that the cluster's only node is the machine that has the project, so tasks can mount its folders.
	Local bool
	// Stack is the stack as it is deployed, or nil.
	Stack *api.StackSpec
	// IsStopped means that Stack is stopped. It is only set for RefuseMissingImages.
	IsStopped bool
	// Volumes are those that the cluster has for the stack, even if that is stopped or removed, with the services that
	// have used them as far as that is known. A folder of a node has its absolute path as its name.
	Volumes map[string][]string
	// Writable has the sources of the mounts that any kept release of Stack lets tasks write to.
	Writable map[string]bool
	// Builds has the services and sidecars with both build and image, by name; see build_missing.go.
	Builds map[string]BuildChoice

	// Only the legacy_*.go files use the fields from here to OldEngines.

	// Secrets are the names of the cluster's secrets, which earlier versions of orch may have created for the project.
	// A name maps to true if the secret has the value that the project has today.
	Secrets map[string]bool
	// OwnValues has STACK/NAME for each of Secrets for which the stack has its own value.
	OwnValues map[string]string
	// EarlyServices are the services of Stack that keep the translation of builds before 0.1.0.
	EarlyServices []string
	// IsEarlyStack means that such a build deployed Stack and nothing has changed since, so it gets no new labels or
	// aliases.
	IsEarlyStack bool
	// Unbuilt are the services and sidecars that keep the image from `docker compose build`.
	Unbuilt []string
	// ReleasedServices are the services of Stack whose tasks keep the translation of 0.1.0.
	ReleasedServices []string
	// IsReleasedStack means that nothing has changed since 0.1.0 or an earlier build deployed Stack.
	IsReleasedStack bool
	// OldEngines means that the cluster's command set is below CorrectedSet.
	OldEngines bool

	// Imports run in a child process, which doesn't get unexported fields. So only ChooseBuilds and
	// RefuseMissingImages, which run in the command itself, can rely on this one.
	hasSucceeded bool // a release of Stack has succeeded

	secrets map[string]*api.SecretSpec // of Stack, once they are needed
	tasks   map[string]*api.TaskSpec
}

// declaresOwn reports whether the deployed stack has a secret of its own by this name.
func (t *Target) declaresOwn(name string) bool {
	s := t.deployedSecret(name)
	return s != nil && !s.External
}

// deployedSecret returns a secret of the deployed stack, or nil.
func (t *Target) deployedSecret(name string) *api.SecretSpec {
	if t.secrets == nil {
		t.secrets = map[string]*api.SecretSpec{}
		for _, s := range t.Stack.GetSecrets() {
			t.secrets[s.Name] = s
		}
	}
	return t.secrets[name]
}

// readHistory sets hasSucceeded and Writable from the releases that the cluster keeps for Stack.
func (t *Target) readHistory(releases []*api.Release) {
	isSuccess := func(r *api.Release) bool { return r.Outcome == api.OutcomeSucceeded }
	t.hasSucceeded = slices.ContainsFunc(releases, isSuccess)
	t.Writable = map[string]bool{}
	for _, r := range releases {
		for _, svc := range r.Spec.GetServices() {
			for _, m := range svc.Task.GetMounts() {
				if !m.ReadOnly {
					t.Writable[m.Source] = true
				}
			}
		}
	}
}

// hasWritten reports whether Stack, or one of its releases that are kept, lets a task write to a volume.
func (t *Target) hasWritten(volume string) bool {
	writes := func(m *api.Mount) bool { return m.Source == volume && !m.ReadOnly }
	return t.Writable[volume] || slices.ContainsFunc(t.Stack.GetServices(), func(s *api.ServiceSpec) bool {
		return slices.ContainsFunc(s.Task.GetMounts(), writes)
	})
}

// VolumeUsers returns Target.Volumes for a stack's volumes, as its cluster lists them.
func VolumeUsers(listed []*api.VolumeStatus) map[string][]string {
	users := map[string][]string{}
	for _, v := range listed {
		if v.Row != nil && !v.Row.Exists && !v.Row.Unowned {
			continue // no node has created it, or found data there to adopt
		}
		_, name, _ := strings.Cut(v.Id, "/") // STACK/NAME
		services := users[name]
		for _, slot := range slices.Concat(v.Slots, v.Row.GetSlots()) { // STACK/SERVICE.KEY
			_, slot, _ = strings.Cut(slot, "/")
			if service, _, _ := strings.Cut(slot, "."); !slices.Contains(services, service) {
				services = append(services, service)
			}
		}
		users[name] = services
	}
	return users
}
