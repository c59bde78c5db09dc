package draft

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/htpasswd"
)

// checkUsers returns an error if a route gets a list of users that nodes can't check. A list that the service already
// has doesn't hold up its releases; UsersProblem reports it. values has the draft's secrets by name.
func (b *Builder) checkUsers(
	v state.View, stack string, svc *api.ServiceSpec, values map[string]*api.SecretValue,
) error {
	before := v.Service(spec.ServiceID(stack, svc.Name)).GetSpec().GetRoutes()
	for _, r := range svc.Routes {
		value := values[r.Auth]
		if value == nil || slices.ContainsFunc(before, func(o *api.RouteSpec) bool { return hasUsers(o, value) }) {
			continue
		}
		content, err := b.Key.Open(state.SecretID(value.Stack, value.Name), value.Sealed)
		if err != nil {
			return err
		}
		if err := htpasswd.Check(content); err != nil {
			return spec.Problem{Origin: r.Origin, Text: usersText(r, err)}
		}
	}
	return nil
}

// CheckUsers returns an error if a route takes its users from a secret of a stack or ("") of the cluster, and nodes
// can't check the users in its new value.
func (b *Builder) CheckUsers(stack, name string, content []byte) error {
	err := htpasswd.Check(content)
	if err == nil {
		return nil
	}
	v := b.View()
	values := v.SecretValues(stack, name)
	for _, svc := range v.RoutedServices() {
		if svc.Removed {
			continue
		}
		for _, r := range svc.Spec.GetRoutes() {
			// A stack's secret is found by its name. The cluster's secret is found by the digests of its values,
			// because a route in any stack may use it.
			namesSecret := svc.Stack == stack && r.Auth == name
			usesValue := func(value *api.SecretValue) bool { return hasUsers(r, value) }
			if namesSecret || slices.ContainsFunc(values, usesValue) {
				return invalid("%s", usersText(r, err))
			}
		}
	}
	return nil
}

// UsersProblem returns why some users of a route in a stack can't log in, or "".
func (b *Builder) UsersProblem(v state.View, stack string, r *api.RouteSpec) string {
	if r.GetAuth() == "" {
		return ""
	}
	for _, value := range slices.Concat(v.SecretValues(stack, r.Auth), v.SecretValues("", r.Auth)) {
		if !hasUsers(r, value) {
			continue
		}
		content, err := b.Key.Open(state.SecretID(value.Stack, value.Name), value.Sealed)
		if err == nil {
			err = htpasswd.Check(content)
		}
		if err != nil {
			return usersText(r, err) + ", and give the secret a new value"
		}
	}
	return ""
}

// hasUsers reports whether a route takes its users from this very value of a secret.
func hasUsers(r *api.RouteSpec, value *api.SecretValue) bool {
	return r.Auth == value.Name && r.Digests[r.Auth] == value.Digest
}

func usersText(r *api.RouteSpec, err error) string {
	return fmt.Sprintf("route %q cannot check the passwords in secret %q: %v", r.Host, r.Auth, err)
}
