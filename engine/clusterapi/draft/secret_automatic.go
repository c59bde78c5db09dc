package draft

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// isAutomaticSecret reports whether orch has made a value a secret by itself, as it does with a password in the
// environment of a Compose project. No field says so, because the releases of earlier versions would lack it, and it
// would plan as a change.
func isAutomaticSecret(stack *api.StackSpec, sec *api.SecretSpec) bool {
	if sec.GetSource().GetEnv() == "" {
		return false
	}
	// A playbook may declare its own secrets beside those of compose(). A Compose file that is run has no such part.
	file, _, _ := strings.Cut(sec.Origin, ":")
	if stack.Labels[spec.ComposeLabel] == "" && strings.HasSuffix(file, ".star") {
		return false
	}
	isInComposeService := false
	for _, svc := range stack.Services {
		ref := secretRef(svc, sec.Name)
		if ref == nil {
			continue
		}
		if !ref.ValueOnly {
			return false // only what a Compose file lists under `secrets` becomes a file
		}
		if spec.HasComposeSemantics(svc) || spec.HasYAMLOrigin(svc) {
			isInComposeService = true
		}
	}
	return isInComposeService
}

// secretRef returns how the tasks of a service, which may be nil, get a secret, or nil if they don't.
func secretRef(svc *api.ServiceSpec, name string) *api.FileRef {
	for _, ref := range svc.GetTask().GetSecrets() {
		if ref.Name == name {
			return ref
		}
	}
	return nil
}

// usesSecret reports whether the tasks or the routes of a service, which may be nil, get a secret.
func usesSecret(svc *api.ServiceSpec, name string) bool {
	hasIt := func(r *api.RouteSpec) bool { return slices.Contains(spec.RouteSecrets(r), name) }
	return secretRef(svc, name) != nil || slices.ContainsFunc(svc.GetRoutes(), hasIt)
}

// digestIn returns the digest of a secret's value in a release, or "" if that is nil or lacks the secret.
func digestIn(r *api.Release, secret string) string {
	return spec.Find(r.GetSpec().GetSecrets(), secret).GetDigest()
}
