package docker

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/registry"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"oras.land/oras-go/v2/registry/remote/auth"
	"oras.land/oras-go/v2/registry/remote/errcode"

	"orch/internal/registryhttp"
)

// manifestTypes are those that Docker accepts. A registry hides or converts a manifest of any other type.
var manifestTypes = strings.Join([]string{
	ocispec.MediaTypeImageIndex, ocispec.MediaTypeImageManifest,
	"application/vnd.docker.distribution.manifest.list.v2+json", "application/vnd.docker.distribution.manifest.v2+json",
}, ", ")

// head returns the digest of an image with a HEAD request, which registries don't count as a pull. Docker's API has
// no such call, so the agent sends the request itself, with the daemon's settings.
func (r *Runtime) head(ctx context.Context, image reference.Named, login registry.AuthConfig) (string, error) {
	host := reference.Domain(image)
	rs, err := r.registries(ctx, host)
	if err != nil {
		return "", err
	}
	digest, err := rs.head(ctx, rs.endpoints(ctx, host), image, login)
	r.recordResponse(host, err)
	return digest, err
}

// recordResponse records whether the registry at host is reachable, given the result of a request.
func (r *Runtime) recordResponse(host string, err error) {
	if err == nil || isRegistryResponse(err) {
		r.unreachable.Delete(host)
	} else {
		r.unreachable.Store(host, true)
	}
}

// errSettingsTimeout means that the time of a request to a registry has run out before it could be sent.
var errSettingsTimeout = errors.New("timed out waiting for the settings of this node's Docker")

// registries returns Docker's settings, for a request to the registry at registryHost.
func (r *Runtime) registries(ctx context.Context, registryHost string) (registries, error) {
	if host := r.docker().DaemonHost(); !strings.HasPrefix(host, "unix://") {
		return registries{}, fmt.Errorf("the daemon at %s may reach other registries than the agent", host)
	}
	maxAge := 2 * traitsMaxAge // Facts keeps them fresh
	if _, isUnreachable := r.unreachable.Load(registryHost); isUnreachable {
		maxAge = 0 // the operator may just have corrected them
	}
	daemon, err := r.traits(ctx, maxAge)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return registries{}, errSettingsTimeout
	}
	if err != nil {
		return registries{}, r.plain(err)
	}
	if daemon.registries == nil {
		return registries{}, errors.New("the agent may not read Docker's settings")
	}
	return *daemon.registries, nil
}

func (rs registries) head(
	ctx context.Context, endpoints []endpoint, image reference.Named, login registry.AuthConfig,
) (digest string, err error) {
	err = rs.try(ctx, endpoints, reference.Path(image), login, func(repo repository) error {
		response, err := repo.request(ctx, http.MethodHead, "manifests", tagOrDigest(image))
		if err != nil {
			return err
		}
		response.Body.Close()
		sent := response.Header.Get("Docker-Content-Digest")
		if _, err := reference.Parse("image@" + sent); err != nil {
			return fmt.Errorf("%s sends no digest in response to HEAD", repo.url.Host)
		}
		digest = sent
		return nil
	})
	return digest, err
}

// repository is an image's repository at one endpoint.
type repository struct {
	client *registryhttp.Client
	url    *url.URL
}

// try uses the repository with a path at endpoints in turn. It continues after any failure of a mirror, and after a
// failure to connect.
func (rs registries) try(
	ctx context.Context, endpoints []endpoint, path string, login registry.AuthConfig, use func(repository) error,
) (err error) {
	for _, e := range endpoints {
		err = rs.tryAt(ctx, e, path, login, use)
		if err == nil || ctx.Err() != nil {
			return err
		}
		if !e.isMirror && isRegistryResponse(err) {
			return err
		}
	}
	return err
}

func (rs registries) tryAt(
	ctx context.Context, e endpoint, path string, login registry.AuthConfig, use func(repository) error,
) error {
	transport, closeIdle, err := rs.transport(e)
	if err != nil {
		return err
	}
	defer closeIdle()
	var credential auth.CredentialFunc
	// The credentials are for Docker Hub alone, and retries at a mirror would use up the time for asking it.
	if !e.isMirror {
		transport = withRetries(ctx, transport)
		credential = auth.StaticCredential(e.url.Host, auth.Credential{
			Username: login.Username, Password: login.Password,
			RefreshToken: login.IdentityToken, AccessToken: login.RegistryToken,
		})
	}
	client := registryhttp.NewClient(&http.Client{Transport: transport}, credential)
	return use(repository{client, e.url.JoinPath("v2", path)})
}

// request returns the response for a manifest or a blob if it is a success.
func (repo repository) request(ctx context.Context, method, kind, name string) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, method, repo.url.JoinPath(kind, name).String(), nil)
	if err != nil {
		return nil, err
	}
	if kind == "manifests" {
		request.Header.Set("Accept", manifestTypes)
	}
	return repo.send(request)
}

// send returns the response to a request if it is a success.
func (repo repository) send(request *http.Request) (*http.Response, error) {
	response, err := repo.client.Do(request)
	switch refused, isRefused := errors.AsType[*errcode.ErrorResponse](err); {
	case isRefused: // by the token server
		return nil, &statusError{host: refused.URL.Host, code: refused.StatusCode}
	case errors.Is(err, auth.ErrBasicCredentialNotFound):
		return nil, &statusError{host: repo.url.Host, code: http.StatusUnauthorized}
	case err != nil:
		return nil, err
	case response.StatusCode != http.StatusOK:
		response.Body.Close()
		return nil, &statusError{response.Request.URL.Host, response.StatusCode, response.Header.Get("Retry-After")}
	}
	return response, nil
}

func tagOrDigest(image reference.Named) string {
	if d, ok := image.(reference.Digested); ok {
		return d.Digest().String()
	}
	return reference.TagNameOnly(image).(reference.Tagged).Tag()
}

// statusError is an error response of a registry.
type statusError struct {
	host       string
	code       int
	retryAfter string // its Retry-After header, if any
}

// isRegistryResponse reports whether a registry has sent err, which means that it is reachable.
func isRegistryResponse(err error) bool {
	_, ok := errors.AsType[*statusError](err)
	return ok
}

// isBusy reports whether a registry has sent err because of a rate limit or a fault of its own.
func isBusy(err error) bool {
	response, ok := errors.AsType[*statusError](err)
	return ok && (response.code == http.StatusTooManyRequests || response.code >= http.StatusInternalServerError)
}

func (e *statusError) Error() string {
	return fmt.Sprintf("%s responds with %d %s", e.host, e.code, http.StatusText(e.code))
}

// Unwrap returns the class that Docker's client gives to the same error.
func (e *statusError) Unwrap() error {
	switch e.code {
	case http.StatusNotFound:
		return cerrdefs.ErrNotFound
	case http.StatusUnauthorized:
		return cerrdefs.ErrUnauthenticated
	case http.StatusTooManyRequests:
		return cerrdefs.ErrResourceExhausted
	}
	return nil
}
