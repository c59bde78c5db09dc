package api

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"orch/internal/lazyregexp"
)

// hostName matches names whose last label isn't a number, so that a mistyped IP address is none.
var hostName = lazyregexp.New(`^([A-Za-z0-9_-]+\.)*[0-9_-]*[A-Za-z][A-Za-z0-9_-]*\.?$`)

// ParseHost checks the address of a node: an IP address or a name, without a port.
func ParseHost(text string) (string, error) {
	ip, err := netip.ParseAddr(strings.Trim(text, "[]"))
	switch {
	case err == nil && (ip.IsUnspecified() || ip.IsMulticast()):
		return "", fmt.Errorf("other hosts can't reach %s: use an address of this host", text)
	case err == nil:
		return ip.Unmap().String(), nil
	case hostName.MatchString(text):
		return text, nil
	}
	if host, port, err := net.SplitHostPort(text); err == nil && !strings.HasPrefix(port, "/") { // as in a URL
		return "", fmt.Errorf("a node's ports can't be changed: use %q without a port", host)
	}
	return "", fmt.Errorf("%q is neither an IP address nor a hostname", text)
}

// NoPublicAddress is what an operator writes for a node that has no public address.
const NoPublicAddress = "none"

// maxPublicAddress is the length of the longest name in DNS.
const maxPublicAddress = 253

// ParsePublicAddress returns the public address that an operator has written.
func ParsePublicAddress(text string) (*PublicAddress, error) {
	if text == NoPublicAddress {
		return &PublicAddress{}, nil
	}
	if len(text) > maxPublicAddress || strings.Contains(text, "%") { // a zone only has a meaning on one host
		return nil, fmt.Errorf("%.60q is neither a public IP address nor a hostname", text)
	}
	host, err := ParseHost(text)
	return &PublicAddress{Host: host}, err
}

// Text returns the address as an operator writes it.
func (a *PublicAddress) Text() string { return cmp.Or(a.GetHost(), NoPublicAddress) }

// OperatorEndpoint returns the host:port at which operators best reach the engine of a node.
func OperatorEndpoint(n *Node) string {
	if _, port, err := net.SplitHostPort(n.EngineAddress); err == nil && n.PublicAddress.GetHost() != "" {
		return net.JoinHostPort(n.PublicAddress.Host, port)
	}
	return n.EngineAddress
}

// OperatorPeers returns the engines among some nodes as a context lists them, sorted by name. One with a public address
// appears twice, as an operator may be on either side of its NAT or firewall.
func OperatorPeers(nodes []*Node) []*Peer {
	var all []*Peer
	for _, n := range nodes {
		if n.Role != RoleEngine || n.EngineAddress == "" {
			continue
		}
		for _, address := range slices.Compact([]string{OperatorEndpoint(n), n.EngineAddress}) {
			all = append(all, &Peer{NodeId: n.Id, Name: n.Name, Address: address})
		}
	}
	slices.SortStableFunc(all, func(a, b *Peer) int { return cmp.Compare(a.Name, b.Name) })
	return all
}
