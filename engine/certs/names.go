package certs

import (
	"cmp"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Names returns the host names of routes that need certificates, with the source: api.TLSAcme or api.TLSInternal.
func Names(v state.View) map[string]string {
	own, _ := splitByWildcard(v)
	return own
}

// splitByWildcard splits the host names of routes into those that need their own certificate, as Names returns
// them, and those that are covered by a wildcard's, each with that wildcard.
//
// pr-7.example.com is covered if a route has *.example.com with the same source, the wildcard's certificate is issued,
// and the name has no row of its own yet. So previews don't exhaust the number of certificates that a CA issues for a
// domain.
func splitByWildcard(v state.View) (ownSources, wildcardOf map[string]string) {
	ownSources, wildcardOf = map[string]string{}, map[string]string{}
	// A route that takes a name over from another stack waits for that name's own certificate, so it is never covered.
	takenOver := map[string]bool{}
	for _, svc := range v.RoutedServices() {
		for _, r := range v.ClaimedRoutes(svc) {
			needsCertificate := r.Tls == api.TLSAcme || r.Tls == api.TLSInternal
			if svc.Removed || !needsCertificate {
				continue
			}
			for _, name := range spec.RouteNames(r) {
				// Routes for different paths of a name may disagree. The public CA wins, as all clients trust it.
				if ownSources[name] != api.TLSAcme {
					ownSources[name] = r.Tls
				}
				takenOver[name] = takenOver[name] || r.TakeOver != ""
			}
		}
	}
	for name, source := range ownSources {
		if takenOver[name] || v.Certificate(name) != nil {
			continue
		}
		wildcard := wildcardFor(name)
		// A wildcard never covers itself: it only gets here without a row, so it isn't issued.
		if ownSources[wildcard] == source && isIssued(v.Certificate(wildcard)) {
			wildcardOf[name] = wildcard
			delete(ownSources, name)
		}
	}
	return ownSources, wildcardOf
}

// wildcardFor returns the wildcard that matches a host name.
func wildcardFor(name string) string {
	_, parent, _ := strings.Cut(name, ".")
	return "*." + parent
}

// issuers returns the ids of the issuers for a source of certificates, in the order in which they are tried.
func issuers(s *api.RouteSettings, source string) []string {
	if source == api.TLSInternal {
		return []string{api.TLSInternal}
	}
	var all []string
	for _, d := range s.Directories {
		all = append(all, d.Url)
	}
	return all
}

// NameFor returns the name of the certificate that a host name uses: its wildcard's, or else its own.
func NameFor(v state.View, host string) string {
	_, wildcardOf := splitByWildcard(v)
	return cmp.Or(wildcardOf[host], host)
}
