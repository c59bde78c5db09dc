package docker

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"orch/engine/api"
)

// CheckLogin tries a login of the cluster at its registry, with the settings of this node's Docker. It costs no pull.
func (r *Runtime) CheckLogin(ctx context.Context, q *api.RegistryLoginQuery) *api.RegistryLoginCheck {
	timeout := max(resolveTimeout, r.minResolveTimeout)
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("no response within %s", timeout))
	defer cancel()
	err := r.tryLogin(ctx, q)
	if err == nil {
		return &api.RegistryLoginCheck{}
	}
	return &api.RegistryLoginCheck{
		Problem: explainPlainHTTP(err, q.Host).Error(),
		Refused: isRegistryResponse(err) && isRefusal(err),
	}
}

// tryLogin requests the root of a registry's API, as `docker login` does (moby, daemon/pkg/registry/auth.go).
func (r *Runtime) tryLogin(ctx context.Context, q *api.RegistryLoginQuery) error {
	login, err := r.login(ctx, q.Host, "", q.Credential)
	if login.fallbackReason != nil {
		return login.fallbackReason
	}
	if err != nil {
		return err
	}
	rs, err := r.registries(ctx, q.Host)
	if err != nil {
		return err
	}
	wasSent := false
	err = rs.try(ctx, rs.endpoints(ctx, q.Host), "/", login.auth, func(root repository) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, root.url.String(), nil)
		if err != nil {
			return err
		}
		response, err := root.send(request)
		if err != nil {
			return err
		}
		last := response.Request // the target of a redirect only gets an anonymous token
		wasSent = last.URL.Host == root.url.Host && last.Header.Get("Authorization") != ""
		return response.Body.Close()
	})
	r.recordResponse(q.Host, err)
	if err == nil && !wasSent {
		return errors.New("the registry has not asked for a login")
	}
	return err
}
