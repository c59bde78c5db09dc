package state

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// RouteSettings returns how the cluster serves routes, or nil for the defaults.
func (v View) RouteSettings() *api.RouteSettings {
	return get[*api.RouteSettings](v, settingsTable, "settings")
}

// letsEncrypt is the directory of the CA that is asked unless the settings have others.
const letsEncrypt = "https://acme-v02.api.letsencrypt.org/directory"

// WithRouteDefaults returns the settings of routes with the defaults in place of unset ports and CAs.
func WithRouteDefaults(s *api.RouteSettings) *api.RouteSettings {
	s = proto.CloneOf(s)
	if s == nil {
		s = &api.RouteSettings{}
	}
	s.HttpPort = cmp.Or(s.HttpPort, 80)
	s.HttpsPort = cmp.Or(s.HttpsPort, 443)
	if len(s.Directories) == 0 {
		s.Directories = []*api.AcmeDirectory{{Url: letsEncrypt}}
	}
	return s
}

// PublicPorts returns the ports in the URLs of routes. The settings may be nil.
func PublicPorts(s *api.RouteSettings) (http, https uint32) {
	return cmp.Or(s.GetPublicHttpPort(), s.GetHttpPort(), 80), cmp.Or(s.GetPublicHttpsPort(), s.GetHttpsPort(), 443)
}

// Issuer returns a CA for host names by its id, or nil.
func (v View) Issuer(id string) *api.Issuer { return get[*api.Issuer](v, issuerTable, id) }

// Issuers returns the CAs for host names that were used so far.
func (v View) Issuers() []*api.Issuer {
	return list[*api.Issuer](v, issuerTable, "")
}

// Certificate returns the certificate of a host name, or nil.
func (v View) Certificate(name string) *api.Certificate {
	return get[*api.Certificate](v, certTable, name)
}

// Certificates returns the certificates of all host names.
func (v View) Certificates() []*api.Certificate {
	return list[*api.Certificate](v, certTable, "")
}

// The names under which keys of certificates are sealed. The names of secrets have the form STACK/NAME instead.

// CertificateKey returns the name of the key of a host name's certificate.
func CertificateKey(name string) string { return "certificate:" + name }

// IssuerKey returns the name of the key of an issuer, or of the cluster's account there.
func IssuerKey(id string) string { return "issuer:" + id }

// BindingKey returns the name of the MAC key of an external account binding.
func BindingKey(directory string) string { return "binding:" + directory }

// DNSKey returns the name of the key that signs updates of DNS.
func DNSKey(key string) string { return "dns:" + key }

// certify changes either a certificate or an issuer. It uses compare-and-set, so that two leaders can't both take the
// next step.
func (w *writer) certify(c *api.Certify) error {
	cert, issuer := c.GetCertificate(), c.GetIssuer()
	hasNeither := cert.GetName() == "" && issuer.GetId() == ""
	hasBoth := cert != nil && issuer != nil
	if hasNeither || hasBoth {
		return refuse(Invalid, "a change of certificates needs the name of one, or the id of an issuer")
	}
	if issuer != nil {
		return w.putIssuer(issuer)
	}
	if w.Certificate(cert.Name).GetEpoch() != cert.Epoch { // a new certificate comes with epoch 0
		return refuse(Stale, "the certificate of %s has changed meanwhile", cert.Name)
	}
	if !c.Remove {
		w.putCertificate(cert)
	} else if cert.Epoch > 0 { // otherwise there is no such row
		w.delete(certTable, cert)
	}
	return nil
}

func (w *writer) putIssuer(issuer *api.Issuer) error {
	if w.Issuer(issuer.Id).GetEpoch() != issuer.Epoch {
		return refuse(Stale, "the account at %s has changed meanwhile", issuer.Id)
	}
	issuer = proto.CloneOf(issuer)
	issuer.Epoch = w.index
	w.put(issuerTable, issuer)
	return nil
}

func (w *writer) putCertificate(cert *api.Certificate) {
	isFirstChain := len(cert.Chain) > 0 && len(w.Certificate(cert.Name).GetChain()) == 0
	cert = proto.CloneOf(cert)
	cert.Epoch = w.index
	w.put(certTable, cert)
	if isFirstChain { // a route may have waited for it before it takes over; see AwaitsCertificate
		for _, svc := range find[*api.Service](w.View, servicesByFeature, takesOverHost+cert.Name) {
			w.noteWaitingHandOvers(svc)
		}
	}
}

// IsStandIn reports whether a row, which may be nil, has the pair of an earlier cert() instead of a CA's certificate.
func IsStandIn(c *api.Certificate) bool { return c.GetIssuer() == api.TLSSecret }

// putStandIns gives host names a certificate to serve until a CA has issued one. An order in progress goes on.
func (w *writer) putStandIns(standIns []*api.Certificate) {
	for _, standIn := range standIns {
		stored := w.Certificate(standIn.Name)
		if stored.GetExpiresAt().AsTime().After(w.now.AsTime()) && !IsStandIn(stored) {
			continue // it has been issued since the release was planned
		}
		cert := proto.CloneOf(standIn)
		cert.Order, cert.Records = stored.GetOrder(), stored.GetRecords()
		cert.Failures, cert.Challenge = stored.GetFailures(), stored.GetChallenge()
		w.putCertificate(cert)
	}
}

func (w *writer) putRouteSettings(s *api.RouteSettings) error {
	switch {
	case s == nil:
		return refuse(Invalid, "there are no settings")
	case w.RouteSettings().GetEpoch() != s.Epoch:
		return refuse(Stale, "the settings of routes have changed meanwhile: look again")
	}
	s = proto.CloneOf(s)
	s.Epoch = w.index
	w.put(settingsTable, s)
	return nil
}
