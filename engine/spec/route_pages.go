package spec

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"orch/engine/api"
)

// maxErrorPage is the size of an error page in bytes. Every node that serves routes keeps all pages in memory.
const maxErrorPage = 128 << 10

// pageKeys are the keys of error pages: the statuses with which nodes answer the requests of a route themselves.
var pageKeys = []string{"400", "401", "403", "408", "413", "429", "502", "503", "504", "5xx", "maintenance"}

// PageKeyProblem returns why an error page can't have a key, or "".
func PageKeyProblem(key string) string {
	if slices.Contains(pageKeys, key) {
		return ""
	}
	return fmt.Sprintf("nodes make no response %q for a route, and never replace a task's response; use one of %s",
		key, strings.Join(pageKeys, ", "))
}

// PageProblem returns why a config can't be an error page, or "".
func PageProblem(c *api.ConfigSpec) string {
	switch {
	case len(c.Content) == 0:
		return fmt.Sprintf("config %q is empty", c.Name)
	case len(c.Content) > maxErrorPage:
		return fmt.Sprintf("config %q has %d bytes, and an error page is limited to %d KiB; "+
			"load images and fonts from another host", c.Name, len(c.Content), maxErrorPage>>10)
	case bytes.Contains(c.Content, []byte("${orch:")):
		return fmt.Sprintf("config %q contains a secret, a service's address or a task's value, "+
			"which an error page can't show; remove it", c.Name)
	}
	return ""
}

// RouteConfigs returns the names of the configs that a route refers to, sorted.
func RouteConfigs(r *api.RouteSpec) []string {
	return slices.Compact(slices.Sorted(maps.Values(r.ErrorPages)))
}

// ConfigKey starts the keys of configs among the digests of a route. The names of secrets have no colon.
const ConfigKey = "config:"

// checkErrorPages reports error pages that nodes can't serve.
func (v *validator) checkErrorPages(s *api.ServiceSpec, r *api.RouteSpec, origin string) {
	for _, key := range slices.Sorted(maps.Keys(r.ErrorPages)) {
		if problem := v.errorPageProblem(r, key); problem != "" {
			v.problem(origin, "service %q: route %q: error_pages: %s", s.Name, r.Host, problem)
		}
	}
}

func (v *validator) errorPageProblem(r *api.RouteSpec, key string) string {
	if problem := PageKeyProblem(key); problem != "" {
		return problem
	}
	if !SeesRequests(r) {
		return `with tls = "passthrough", only the tasks see the requests`
	}
	config := Find(v.spec.Configs, r.ErrorPages[key])
	if config == nil {
		return fmt.Sprintf("config %q is not in the stack", r.ErrorPages[key])
	}
	return PageProblem(config)
}
