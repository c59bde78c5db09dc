package confine

import (
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/distribution/reference"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/lazyregexp"
)

// Registry starts each grant for a registry, and is followed by its host.
const Registry = "registry:"

// These registries need no grant, because their providers decide where the names lead and what responds there.
var (
	publicRegistries = []string{
		"cgr.dev", "codeberg.org", "container-registry.oracle.com", "dhi.io", "docker.elastic.co", "docker.io",
		"gcr.io", "ghcr.io", "lscr.io", "mcr.microsoft.com", "nvcr.io", "public.ecr.aws", "quay.io",
		"registry-1.docker.io", "registry.access.redhat.com", "registry.digitalocean.com", "registry.fedoraproject.org",
		"registry.gitlab.com", "registry.hub.docker.com", "registry.k8s.io", "registry.opensuse.org",
		"registry.redhat.io", "registry.suse.com", "hub.docker.com", "index.docker.io", "registry.docker.io",
	}
	// The region is matched exactly, as customers control other names below amazonaws.com.
	cloudRegistry = lazyregexp.New(
		`^([a-z0-9-]+(\.gcr\.io|-docker\.pkg\.dev|\.azurecr\.io)|` +
			`\d{12}\.dkr\.ecr\.[a-z]{2}(-[a-z]+)+-\d\.amazonaws\.com)$`)
)

// RegistryOf returns the host that nodes contact for a task's image, or "" if there is none or it needs no grant.
func RegistryOf(t *api.TaskSpec) string {
	named, err := reference.ParseNormalizedNamed(spec.WithoutDigest(t.GetImage()))
	// Nodes parse a name in the same way before they pull, so an invalid name reaches no registry.
	if err != nil || t.Build != nil || t.Pull == api.PullNever {
		return ""
	}
	host, _, _ := strings.Cut(strings.ToLower(named.Name()), "/") // Domain is empty for a host with an underscore
	if slices.Contains(publicRegistries, host) || cloudRegistry.MatchString(host) {
		return ""
	}
	return host
}

// scanImages checks the images of a task and its sidecars.
func (f *finder) scanImages(origin string, t *api.TaskSpec) {
	if host := RegistryOf(t); host != "" {
		f.add(origin, Registry+host, "has nodes pull an image from %s", host)
	}
	for _, side := range t.GetSidecars() {
		f.scanImages(side.Origin, side.Task)
	}
}

func parseRegistry(host string) (string, error) {
	_, port, _ := net.SplitHostPort(host)
	n, err := strconv.ParseUint(port, 10, 16)
	hasBadPort := port != "" && (err != nil || n == 0)
	if _, err := reference.WithName(host + "/image"); err != nil || hasBadPort || strings.Contains(host, "/") {
		return "", errors.New("give the host that the names of its images start with, such as 10.0.0.5:5000")
	}
	return strings.ToLower(host), nil
}
