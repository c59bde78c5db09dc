package spec

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
)

// AssetsGrace is how long the last tasks of a version keep running after they have left the rotation, so that the pages
// which they have served can still load their assets. A shorter drain period limits it.
const AssetsGrace = 10 * time.Second

// HasAssets reports whether a route of the service has a path for assets.
func HasAssets(s *api.ServiceSpec) bool {
	return slices.ContainsFunc(s.GetRoutes(), func(r *api.RouteSpec) bool { return r.Assets != "" })
}

// AssetsProblem returns why a route can't have its path for assets, or "".
func AssetsProblem(r *api.RouteSpec) string {
	if r.Assets == "" {
		return ""
	}
	if r.Tls == api.TLSPassthrough {
		return `assets can't apply: with tls = "passthrough", only the tasks see the requests`
	}
	if r.Assets != path.Clean("/"+r.Assets) || strings.ContainsAny(r.Assets, "?#%*\\ ") {
		return fmt.Sprintf(`assets must be a path such as "/assets/", not %q`, r.Assets)
	}
	rest, hasPrefix := strings.CutPrefix(r.Assets, strings.TrimSuffix(r.Path, "/"))
	endsSegment := rest == "" || rest[0] == '/'
	if !hasPrefix || (!endsSegment && !r.Prefix) {
		return fmt.Sprintf("assets %q is outside the route's path %q: give the path that clients ask for, such as %q",
			r.Assets, r.Path, path.Join(r.Path, r.Assets)+"/")
	}
	return ""
}
