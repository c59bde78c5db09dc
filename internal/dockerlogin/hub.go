package dockerlogin

import (
	"slices"
	"strings"
)

// Hub is Docker Hub's host in the names of images.
const Hub = "docker.io"

var hubAliases = []string{
	"index.docker.io", "registry-1.docker.io", "registry.hub.docker.com", "registry.docker.io", "hub.docker.com",
}

// IsHub reports whether a host is one of Docker Hub's. Docker takes Hub for another registry unless it is in lowercase.
func IsHub(host string) bool {
	return host == Hub || slices.Contains(hubAliases, strings.ToLower(host))
}

// IsSameRegistry reports whether a login for one host applies to the other.
func IsSameRegistry(a, b string) bool {
	return IsHub(a) == IsHub(b) && (IsHub(a) || strings.EqualFold(a, b))
}

// keysFor returns the keys under which the credential for a host may be stored, the best first. known are the
// candidates, which are hosts or URLs.
func keysFor(host string, known []string) []string {
	keys := []string{ServerAddress(host)}
	for _, key := range slices.Concat([]string{ServerAddress(Hub)}, known) {
		other, _, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(key, "https://"), "http://"), "/")
		if IsHub(host) && IsHub(other) && !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	return keys
}
