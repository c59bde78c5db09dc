package endpoints

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// separateCookies keeps services from overwriting each other's sticky cookie on a host name. The first one keeps the
// name, and the others get their default names. The rows are sorted by service, so all nodes agree.
func separateCookies(rows []*api.Route) {
	isWhole := map[string]bool{} // host names that leave no path to a wildcard
	for _, row := range rows {
		if row.Rule.Path == "/" {
			isWhole[row.Rule.Host] = true
		}
	}
	// A wildcard serves the paths that a host name's own rules leave out, so its cookie arrives under that name.
	fills := func(wildcard, r *api.Rule) bool { return strings.HasPrefix(wildcard.Host, "*") && !isWhole[r.Host] }
	type place struct{ cookie, domain string }
	named := map[place][]*api.Route{} // by domain, so that a wildcard meets the names that it covers
	for _, row := range rows {
		r := row.Rule
		if r.Sticky.GetCookie() == "" {
			continue
		}
		_, domain, _ := strings.Cut(r.Host, ".")
		at := place{r.Sticky.Cookie, domain}
		conflicts := func(o *api.Route) bool {
			sharesHost := o.Rule.Host == r.Host || fills(o.Rule, r) || fills(r, o.Rule)
			return sharesHost && o.Service != row.Service
		}
		if slices.ContainsFunc(named[at], conflicts) {
			r.Sticky = proto.CloneOf(r.Sticky)
			r.Sticky.Cookie = ""
		} else {
			named[at] = append(named[at], row)
		}
	}
}
