package fetch

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	specs "github.com/opencontainers/image-spec/specs-go"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"oras.land/oras-go/v2/content"
	"oras.land/oras-go/v2/errdef"
	"oras.land/oras-go/v2/registry/remote"
	"oras.land/oras-go/v2/registry/remote/auth"
	"oras.land/oras-go/v2/registry/remote/errcode"

	"orch/internal/dockerlogin"
	"orch/internal/registryhttp"
	"orch/playbooks/packages"
)

// Types of a package in a registry: an OCI artifact with one layer, which packages.Pack writes.
const (
	artifactType = "application/vnd.orch.package.v1"
	layerType    = "application/vnd.orch.package.v1.tar+gzip"
)

// maxManifest is the size of the largest manifest that registries must accept, in bytes.
const maxManifest = 4 << 20

// repository connects to oci://HOST/REPOSITORY with the credentials of `docker login`. Like Docker, it uses plain HTTP
// on this machine.
func (c *Client) repository(address string) (*remote.Repository, error) {
	repo, err := remote.NewRepository(strings.TrimPrefix(address, "oci://"))
	if err != nil {
		return nil, err
	}
	if repo.Reference.Reference != "" {
		return nil, fmt.Errorf("write the repository without %q: its tags are the versions", repo.Reference.Reference)
	}
	host := (&url.URL{Host: repo.Reference.Host()}).Hostname()
	repo.PlainHTTP = host == "localhost" || net.ParseIP(host).IsLoopback()
	transport := c.Transport
	if repo.PlainHTTP && transport == nil {
		transport = registryhttp.Loopback.Transport(host, http.DefaultTransport.(*http.Transport))
	}
	repo.Client = registryhttp.NewClient(httpClient(transport), dockerCredential)
	return repo, nil
}

// dockerCredential returns what `docker login` stored for a registry. It is called only if the registry asks for
// authentication.
func dockerCredential(ctx context.Context, host string) (auth.Credential, error) {
	if _, err := os.UserHomeDir(); err != nil && os.Getenv("DOCKER_CONFIG") == "" {
		return auth.EmptyCredential, nil // there is no configuration to read
	}
	c, err := dockerlogin.Read(ctx, host)
	if err != nil {
		return auth.EmptyCredential, fmt.Errorf("%w: repair that, or set DOCKER_CONFIG to another folder", err)
	}
	return auth.Credential{
		Username: c.Username, Password: c.Password, RefreshToken: c.IdentityToken, AccessToken: c.RegistryToken,
	}, nil
}

func (c *Client) ociVersions(ctx context.Context, address string) ([]string, error) {
	repo, err := c.repository(address)
	if err != nil {
		return nil, err
	}
	var all []string
	err = repo.Tags(ctx, "", func(tags []string) error {
		for _, tag := range tags {
			if packages.CheckVersion(tag) == nil {
				all = append(all, tag)
			}
		}
		return nil
	})
	return all, explain(err)
}

func (c *Client) ociContent(ctx context.Context, address, version string) (packages.Content, error) {
	repo, err := c.repository(address)
	if err != nil {
		return nil, err
	}
	files, err := pull(ctx, repo, version)
	if errors.Is(err, errdef.ErrNotFound) {
		text := "it has no tag " + version
		if all, err := c.ociVersions(ctx, address); err == nil && len(all) > 0 {
			text += "; its newest is " + packages.Latest(all)
		}
		return nil, errors.New(text)
	}
	return files, explain(err)
}

func pull(ctx context.Context, repo *remote.Repository, version string) (packages.Content, error) {
	found, body, err := repo.FetchReference(ctx, version)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	if found.Size > maxManifest {
		return nil, fmt.Errorf("its manifest is larger than %d MiB", maxManifest>>20)
	}
	b, err := content.ReadAll(body, found) // checks the digest
	if err != nil {
		return nil, err
	}
	var manifest ocispec.Manifest
	if err := json.Unmarshal(b, &manifest); err != nil {
		return nil, err
	}
	if len(manifest.Layers) != 1 || !strings.HasSuffix(manifest.Layers[0].MediaType, "tar+gzip") {
		return nil, errors.New("it isn't a package: `orch mod publish` writes one")
	}
	layer := manifest.Layers[0]
	if layer.Size > packages.MaxContent {
		return nil, fmt.Errorf("the package is larger than %d MiB", packages.MaxContent>>20)
	}
	archive, err := content.FetchAll(ctx, repo, layer) // checks the digest
	if err != nil {
		return nil, err
	}
	return packages.Unpack(bytes.NewReader(archive), packages.AtTop)
}

// ErrPublished reports that a registry has the same content as that version already.
var ErrPublished = errors.New("it is already published")

// Push publishes a package to oci://HOST/REPOSITORY. A version that is there with another content stays as it is.
func (c *Client) Push(ctx context.Context, address string, m packages.Module, files packages.Content) error {
	if c.Offline {
		return errors.New("--offline is set")
	}
	repo, err := c.repository(address)
	if err != nil {
		return err
	}
	old, err := pull(ctx, repo, m.Version)
	switch {
	case err == nil && old.Hash() == files.Hash():
		return ErrPublished
	case err == nil:
		return fmt.Errorf("it has version %s with another content, and published versions don't change: "+
			"raise the version in %s", m.Version, packages.FileName)
	case !errors.Is(err, errdef.ErrNotFound):
		return explain(err)
	}
	return explain(push(ctx, repo, m, packages.Pack(files)))
}

// push uploads an archive as an artifact (https://github.com/opencontainers/image-spec/blob/v1.1.0/manifest.md). The
// root package of oras could do it, but compiles a large regular expression whenever orch starts.
func push(ctx context.Context, repo *remote.Repository, m packages.Module, archive []byte) error {
	config := ocispec.DescriptorEmptyJSON
	layer := content.NewDescriptorFromBytes(layerType, archive)
	if err := repo.Push(ctx, layer, bytes.NewReader(archive)); err != nil {
		return err
	}
	if err := repo.Push(ctx, config, bytes.NewReader(config.Data)); err != nil {
		return err
	}
	layer.Annotations = map[string]string{ocispec.AnnotationTitle: m.Name + "-" + m.Version + ".tar.gz"}
	manifest, err := json.Marshal(ocispec.Manifest{
		Versioned: specs.Versioned{SchemaVersion: 2}, MediaType: ocispec.MediaTypeImageManifest,
		ArtifactType: artifactType, Config: config, Layers: []ocispec.Descriptor{layer},
		Annotations: map[string]string{
			ocispec.AnnotationVersion: m.Version, ocispec.AnnotationCreated: time.Now().UTC().Format(time.RFC3339),
		},
	})
	if err != nil {
		return err
	}
	described := content.NewDescriptorFromBytes(ocispec.MediaTypeImageManifest, manifest)
	return repo.PushReference(ctx, described, bytes.NewReader(manifest), m.Version)
}

// explain completes an error of a registry.
func explain(err error) error {
	var response *errcode.ErrorResponse
	if !errors.As(err, &response) {
		return err
	}
	if response.StatusCode == 401 || response.StatusCode == 403 {
		return fmt.Errorf("%w: run `docker login %s`", err, response.URL.Host)
	}
	return fmt.Errorf("%w%s", err, afterRetries(response.StatusCode))
}
