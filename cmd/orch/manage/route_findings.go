package manage

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"orch/cmd/internal/cli"
	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/shellwords"
)

// How `orch route check` judges what it has seen. Nothing in this file uses the network.

// routeFinding is the result of one check.
type routeFinding struct {
	Host    string `json:"host,omitempty"`    // empty: it concerns all
	Address string `json:"address,omitempty"` // or the name of a node
	What    string `json:"what"`
	OK      bool   `json:"ok"`
	Text    string `json:"text"`
}

// edge is the nodes that take requests for host names, and the ports on which they do.
type edge struct {
	nodes       []*api.Node // of the cluster, also those that take none
	http, https uint32
	// public has the IP addresses that each node's public address stands for, by the node's id.
	public map[string][]string
	// The ports of a load balancer; 0: the usual ones.
	publicHTTP, publicHTTPS uint32
}

// owner returns the node that is reached at an address, or nil.
func (e edge) owner(address string) *api.Node {
	for _, n := range e.nodes {
		if n.Facts.GetAddress() == address || slices.Contains(e.public[n.Id], address) {
			return n
		}
	}
	// These come second, because several nodes may have them, as with the address of a shared NAT.
	return cli.First(e.nodes, func(n *api.Node) bool {
		p := n.Facts.GetPlane()
		return p.GetBehind() == address || slices.Contains(p.GetOwnAddresses(), address)
	})
}

// ports returns where requests to an address arrive. What isn't a node, such as a load balancer, has the public ports.
func (e edge) ports(address string) (http, https uint32) {
	if e.owner(address) == nil {
		return cmp.Or(e.publicHTTP, 80), cmp.Or(e.publicHTTPS, 443)
	}
	return e.http, e.https
}

// isUsable reports whether DNS may point to a node.
func isUsable(n *api.Node) bool {
	knowsRoutes := state.AgentSet(n) >= state.RouteNeed(&api.RouteSpec{}).Set
	return n.Status == api.NodeUp && api.ServesRoutes(n.Labels) && knowsRoutes
}

// pointTo returns what DNS should point to, such as "n1 (10.0.0.1) or n2 (10.0.0.2)".
func (e edge) pointTo() string {
	const maxExamples = 3
	var all []string
	for _, n := range e.nodes {
		if isUsable(n) && len(all) < maxExamples {
			all = append(all, fmt.Sprintf("%s (%s)", n.Name,
				cmp.Or(n.PublicAddress.GetHost(), n.Facts.GetPlane().GetBehind(), n.Facts.GetAddress())))
		}
	}
	if len(all) == 0 {
		return "a node that is up and has no label edge=no"
	}
	return strings.Join(all, " or ")
}

// closedPorts returns a finding for each port of routes that a node can't listen on.
func (e edge) closedPorts() (all []routeFinding) {
	for _, n := range e.nodes {
		for _, c := range n.Facts.GetPlane().GetClosed() {
			isHTTP := c.Port == e.http && c.Protocol == api.ProtocolHTTP
			isHTTPS := c.Port == e.https && c.Protocol == api.ProtocolHTTPS
			if isUsable(n) && (isHTTP || isHTTPS) {
				text := fmt.Sprintf("%s can't listen on it: %s; stop what uses it, or see --http-port and "+
					"--https-port of `orch route settings`", n.Name, c.Why)
				all = append(all, routeFinding{"", n.Name, api.PortText(c), false, text})
			}
		}
	}
	return all
}

// seenAddress is what an address answered.
type seenAddress struct {
	address     string
	http, https error               // why there was no connection
	response    error               // why there was no HTTP response
	handshake   error               // why HTTPS answered without a certificate
	status      int                 // of the HTTP response
	plain       bool                // HTTPS wasn't asked for
	chain       []*x509.Certificate // that it presented
}

// site is a host name with its routes and what was seen of it.
type site struct {
	host      string
	routes    []*api.RouteStatus
	lookup    error
	addresses []seenAddress
}

// need returns what an agent has to know to serve the site.
func (s site) need() state.Need {
	var routes []*api.RouteSpec
	for _, r := range s.routes {
		routes = append(routes, r.Spec)
	}
	return state.RouteNeed(routes...)
}

// findings judges what was seen of a host name.
func (e edge) findings(s site, now time.Time) (all []routeFinding) {
	add := func(address, what string, ok bool, format string, args ...any) {
		all = append(all, routeFinding{s.host, address, what, ok, fmt.Sprintf(format, args...)})
	}
	if len(s.addresses) == 0 {
		why := "DNS has no address for it"
		if s.lookup != nil {
			why = s.lookup.Error()
		}
		add("", "DNS", false, "%s; point it to %s", why, e.pointTo())
		return all
	}
	need := s.need()
	for _, a := range s.addresses {
		http, https := e.ports(a.address)
		problem := ""
		if !a.plain && a.https == nil {
			problem = s.certificateProblem(a, now)
		}
		servesSite := a.https == nil && problem == ""
		if a.plain {
			servesSite = a.http == nil
		}
		text, ok := e.judgeDNS(a.address, need, servesSite)
		add(a.address, "DNS", ok, "%s", text)

		what := fmt.Sprintf("port %d", http)
		switch {
		case a.http != nil:
			add(a.address, what, false, "%s", e.unanswered(a.address, http, a.http))
		case a.response != nil:
			add(a.address, what, false,
				"it accepts requests but doesn't respond: %v; `orch ps` shows whether the service is ready", a.response)
		default:
			add(a.address, what, true, "answers with status %d", a.status)
		}
		if a.plain {
			continue
		}
		what = fmt.Sprintf("port %d", https)
		switch {
		case a.https != nil:
			add(a.address, what, false, "%s", e.unanswered(a.address, https, a.https))
		case problem != "":
			add(a.address, what, false, "%s", problem)
		default:
			add(a.address, what, true, "%s", s.describeValidCertificate(a.chain[0]))
		}
	}
	return all
}

// judgeDNS reports whether DNS should point to an address, and why. An address that no node has is acceptable if it
// has been seen to serve the site.
func (e edge) judgeDNS(address string, need state.Need, servesSite bool) (text string, ok bool) {
	n := e.owner(address)
	switch {
	case n == nil && servesSite:
		return "no node has this address; it may be a load balancer's", true
	case n == nil:
		return fmt.Sprintf("no node has this address; point it to %s, or to what forwards to them", e.pointTo()), false
	case n.Status != api.NodeUp:
		return fmt.Sprintf("%s is %s; start it, or remove the address", n.Name, n.Status), false
	case !api.ServesRoutes(n.Labels):
		return fmt.Sprintf("%s doesn't serve routes because it has the label edge=no; point it to %s",
			n.Name, e.pointTo()), false
	case state.AgentSet(n) < need.Set:
		return fmt.Sprintf("%s has an older orch, without %s; run `orch upgrade`", n.Name, need.Feature), false
	}
	return n.Name, true
}

// unanswered returns why a port takes no connections, with the way out.
func (e edge) unanswered(address string, port uint32, err error) string {
	n := e.owner(address)
	for _, c := range n.GetFacts().GetPlane().GetClosed() {
		if c.Port == port {
			return fmt.Sprintf("%s can't listen on it: %s", n.Name, c.Why)
		}
	}
	if errors.Is(err, syscall.ECONNREFUSED) {
		return fmt.Sprintf("connection refused: nothing listens on %s, or a firewall refuses it",
			hostPort(address, port))
	}
	if dial, ok := errors.AsType[*net.OpError](err); ok {
		err = dial.Err // without the address, which follows
	}
	return fmt.Sprintf("no answer from here: %v; allow TCP to %s in the firewalls between them", err,
		hostPort(address, port))
}

// hostPort returns an address with a port.
func hostPort(address string, port uint32) string {
	return net.JoinHostPort(address, strconv.FormatUint(uint64(port), 10))
}

// certificateProblem returns what is wrong with the certificate that an address presents for the host name, or "".
func (s site) certificateProblem(a seenAddress, now time.Time) string {
	status := s.certificate()
	switch {
	case status != nil && len(status.Digest) == 0:
		return fmt.Sprintf("the cluster has no certificate for it yet, %s: %s", status.State, status.Reason)
	case a.handshake != nil && s.isPassthrough():
		return fmt.Sprintf(
			"the service's tasks don't complete the TLS handshake: %v; `orch ps` shows whether they are ready",
			a.handshake)
	case a.handshake != nil:
		return fmt.Sprintf("it presents no certificate: %v; is it another server?", a.handshake)
	}
	leaf := a.chain[0]
	sum := sha256.Sum256(leaf.Raw)
	switch {
	case status != nil && !bytes.Equal(status.Digest, sum[:]):
		return fmt.Sprintf("it presents a certificate that isn't the cluster's, for %s by %q; is it another server?",
			strings.Join(leaf.DNSNames, ", "), leaf.Issuer.String())
	case leaf.VerifyHostname(s.probeName()) != nil:
		return fmt.Sprintf("it presents a certificate for other names: %s", strings.Join(leaf.DNSNames, ", "))
	case !leaf.NotAfter.After(now):
		return "its certificate expired on " + leaf.NotAfter.Local().Format(time.DateOnly)
	}
	return ""
}

// describeValidCertificate says how long a certificate lasts. A renewal that fails is no failed check, because clients
// still accept the certificate. But "valid" alone would suggest that nothing has to be done.
func (s site) describeValidCertificate(leaf *x509.Certificate) string {
	text := "certificate valid until " + leaf.NotAfter.Local().Format(time.DateOnly)
	if status := s.certificate(); status.GetState() == api.CertificateFailing {
		text += fmt.Sprintf(", but its renewal is failing: %s; orch keeps trying, and `orch route retry %s` tries "+
			"at once", status.Reason, shellwords.Quote(s.host))
	}
	return text
}

// certificate returns the state of the certificate that the cluster gets for the name, or nil if it has another source.
func (s site) certificate() *api.CertificateStatus {
	for _, r := range s.routes {
		if r.Certificate != nil {
			return r.Certificate
		}
	}
	return nil
}

// isPlainHTTP reports whether the name has no HTTPS.
func (s site) isPlainHTTP() bool {
	return !slices.ContainsFunc(s.routes, func(r *api.RouteStatus) bool { return r.Spec.GetTls() != api.TLSOff })
}

// isPassthrough reports whether tasks terminate the TLS connections for the name.
func (s site) isPassthrough() bool {
	return slices.ContainsFunc(s.routes, func(r *api.RouteStatus) bool { return r.Spec.GetTls() == api.TLSPassthrough })
}

// probeName returns a host name that the routes take: for a wildcard, one that it covers.
func (s site) probeName() string {
	if domain, wildcard := strings.CutPrefix(s.host, "*."); wildcard {
		return "orch-check." + domain
	}
	return s.host
}
