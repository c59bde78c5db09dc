package docker

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/registry"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"oras.land/oras-go/v2/registry/remote/auth"
	"oras.land/oras-go/v2/registry/remote/errcode"
)

// manifestTypes are those that Docker accepts. A registry hides or converts a manifest of any other type.
var manifestTypes = strings.Join([]string{
	ocispec.MediaTypeImageIndex, ocispec.MediaTypeImageManifest,
	"application/vnd.docker.distribution.manifest.list.v2+json", "application/vnd.docker.distribution.manifest.v2+json",
}, ", ")

// head returns the digest of an image with a HEAD request, which registries don't count as a pull. Docker's API has
// no such call, so the agent sends the request itself, with the daemon's settings.
func (r *Runtime) head(ctx context.Context, image reference.Named, login registry.AuthConfig) (string, error) {
	if host := r.docker.DaemonHost(); !strings.HasPrefix(host, "unix://") {
		return "", fmt.Errorf("the daemon at %s may reach other registries than the agent", host)
	}
	info, err := r.docker.Info(ctx)
	if err != nil {
		return "", r.plain(err)
	}
	rs := newRegistries(info)
	return rs.head(ctx, rs.endpoints(ctx, reference.Domain(image)), image, login)
}

// head tries endpoints in turn. It continues after any failure of a mirror, and after a failure to connect.
func (rs registries) head(
	ctx context.Context, endpoints []endpoint, image reference.Named, login registry.AuthConfig,
) (digest string, err error) {
	for _, e := range endpoints {
		digest, err = rs.headAt(ctx, e, image, login)
		var status *statusError
		if err == nil || ctx.Err() != nil || !e.isMirror && errors.As(err, &status) {
			break
		}
	}
	return digest, err
}

func (rs registries) headAt(
	ctx context.Context, e endpoint, image reference.Named, login registry.AuthConfig,
) (string, error) {
	transport, err := rs.transport(e)
	if err != nil {
		return "", err
	}
	defer transport.CloseIdleConnections()
	client := &auth.Client{Client: &http.Client{Transport: transport}, ClientID: "orch"}
	client.SetUserAgent("orch")
	if !e.isMirror { // the credentials are for Docker Hub alone
		client.Credential = auth.StaticCredential(e.url.Host, auth.Credential{
			Username: login.Username, Password: login.Password,
			RefreshToken: login.IdentityToken, AccessToken: login.RegistryToken,
		})
	}
	url := e.url.JoinPath("v2", reference.Path(image), "manifests", tagOrDigest(image))
	request, err := http.NewRequestWithContext(ctx, http.MethodHead, url.String(), nil)
	if err != nil {
		return "", err
	}
	request.Header.Set("Accept", manifestTypes)
	response, err := client.Do(request)
	var refused *errcode.ErrorResponse // by the token server
	switch {
	case errors.As(err, &refused):
		return "", &statusError{refused.URL.Host, refused.StatusCode}
	case errors.Is(err, auth.ErrBasicCredentialNotFound):
		return "", &statusError{e.url.Host, http.StatusUnauthorized}
	case err != nil:
		return "", err
	}
	response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return "", &statusError{e.url.Host, response.StatusCode}
	}
	digest := response.Header.Get("Docker-Content-Digest")
	if _, err := reference.Parse("image@" + digest); err != nil {
		return "", fmt.Errorf("%s sends no digest in response to HEAD", e.url.Host)
	}
	return digest, nil
}

func tagOrDigest(image reference.Named) string {
	if d, ok := image.(reference.Digested); ok {
		return d.Digest().String()
	}
	return reference.TagNameOnly(image).(reference.Tagged).Tag()
}

// statusError is an error response of a registry.
type statusError struct {
	host string
	code int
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
