package docker

import (
	"fmt"
	"net/http"
	"strings"

	cerrdefs "github.com/containerd/errdefs"

	"orch/internal/lazyregexp"
)

// refusalWords matches the refusals that Docker reports as a missing image or as its own failure. "denied" and
// "unauthorized" are error codes of registries, so they only count on their own, unlike in "permission denied".
var refusalWords = lazyregexp.New(`pull access denied|no basic auth credentials|401 Unauthorized|403 Forbidden|` +
	`unauthorized: |(?m:(^|: )(denied|unauthorized)(: |$))`)

// isRefusal reports whether a registry has refused access, to Docker or to the agent.
func isRefusal(err error) bool {
	return isDenied(err) || refusalWords.MatchString(err.Error())
}

// rateLimitWords matches a 429 in the words of Docker's classic image store, and in those of containerd.
var rateLimitWords = lazyregexp.New(`toomanyrequests: |429 Too Many Requests`)

// isRateLimit reports whether a pull has failed at a registry's rate limit. err may be nil. The containerd store may
// only keep the error's class (github.com/moby/moby, daemon/containerd/registry_errors.go).
func isRateLimit(err error) bool {
	if err == nil {
		return false
	}
	return cerrdefs.IsResourceExhausted(err) || rateLimitWords.MatchString(err.Error())
}

// isUnknownManifest reports whether a pull has failed because the registry lacks the image. err may be nil. Docker also
// responds with 404 to some refusals, and only has the registry's text for an error in the middle of a pull.
func isUnknownManifest(err error) bool {
	if err == nil || isRefusal(err) {
		return false
	}
	return isNotFound(err) || strings.Contains(err.Error(), "manifest unknown")
}

// explainPlainHTTP adds Docker's setting to the error of a registry without TLS. It returns other errors unchanged.
func explainPlainHTTP(err error, host string) error {
	isPlainHTTP := strings.Contains(err.Error(), http.ErrSchemeMismatch.Error()) // Docker only passes on the text
	// Docker Hub has TLS, so a response without it comes from a proxy or a mirror.
	if !isPlainHTTP || host == hubDomain {
		return err
	}
	return fmt.Errorf("%w; the registry speaks plain HTTP: give it a certificate, or add %q to insecure-registries "+
		"in Docker's daemon.json on each node and reload Docker", err, host)
}
