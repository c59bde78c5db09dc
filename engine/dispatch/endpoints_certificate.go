package dispatch

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/certs"
	"orch/engine/spec"
)

// addOwnCertificates adds the pairs that a service's routes have in secrets to its row. Nodes get each pair checked and
// in order, as two secrets with made-up names, so agents of any release serve the right one.
func (b builder) addOwnCertificates(s *api.EndpointService, stack string) {
	own := &certs.Own{View: b.view, Stack: stack, Open: b.open}
	for i, declared := range s.Routes {
		if declared.Tls != api.TLSSecret {
			continue
		}
		r := proto.CloneOf(declared)
		s.Routes[i] = r
		r.Certificate, r.Key, r.LastGoodPair = "", "", nil
		for _, name := range []string{declared.Certificate, declared.Key} {
			if !slices.Contains(spec.RouteSecrets(r), name) { // a chain may also serve as the route's client_ca
				delete(r.Digests, name)
			}
		}
		pair, secrets := own.Served(declared)
		if pair == nil {
			continue // ListRoutes says why
		}
		id := secrets.CertificateDigest + "/" + secrets.KeyDigest // no secret has a slash in its name
		r.Certificate, r.Key = "chain/"+id, "key/"+id
		if s.Secrets == nil {
			s.Secrets = map[string][]byte{}
		}
		s.Secrets[r.Certificate], s.Secrets[r.Key] = pair.Files()
	}
}
