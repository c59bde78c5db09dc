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
	own, _ := names(v)
	return own
}

// names returns Names, and for each other host name the wildcard whose certificate it uses. A name does that if a route
// has the wildcard with the same source, its certificate is issued, and the name has none. So previews don't exhaust
// the number of certificates that a CA issues for a domain.
func names(v state.View) (all, covered map[string]string) {
	all, covered = map[string]string{}, map[string]string{}
	takenOver := map[string]bool{} // a hand-over waits for the name's own certificate
	for _, svc := range v.RoutedServices() {
		for _, r := range svc.Spec.GetRoutes() {
			needsCertificate := r.Tls == api.TLSAcme || r.Tls == api.TLSInternal
			if svc.Removed || !needsCertificate {
				continue
			}
			for _, name := range spec.RouteNames(r) {
				if all[name] != api.TLSAcme { // routes of different paths may differ: a public CA serves all clients
					all[name] = r.Tls
				}
				takenOver[name] = takenOver[name] || r.TakeOver != ""
			}
		}
	}
	for name, source := range all {
		if takenOver[name] || v.Certificate(name) != nil {
			continue
		}
		_, parent, _ := strings.Cut(name, ".")
		wildcard := "*." + parent
		if all[wildcard] == source && isIssued(v.Certificate(wildcard)) {
			covered[name] = wildcard
			delete(all, name)
		}
	}
	return all, covered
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
	_, covered := names(v)
	return cmp.Or(covered[host], host)
}
