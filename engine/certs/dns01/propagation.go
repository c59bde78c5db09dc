package dns01

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/miekg/dns"

	"orch/engine/api"
)

const (
	// maxAliases is how many aliases are followed.
	maxAliases = 8
	// lookupTimeout limits how long a look at all servers of a zone takes.
	lookupTimeout = 15 * time.Second
)

// resolvers returns the servers that resolve names for this host.
func (c Client) resolvers() (all []server) {
	addresses := c.Resolvers
	if len(addresses) == 0 {
		if config, err := dns.ClientConfigFromFile("/etc/resolv.conf"); err == nil {
			for _, host := range config.Servers {
				addresses = append(addresses, net.JoinHostPort(host, config.Port))
			}
		}
	}
	for _, a := range addresses {
		all = append(all, server{address: a})
	}
	return all
}

// followAliases returns the name that an alias leads to, or the name itself. CAs follow aliases, too.
// If a lookup fails, the name that was reached so far is used.
func (c Client) followAliases(ctx context.Context, name string) string {
	for range maxAliases {
		answer, err := query(ctx, c.resolvers(), name, dns.TypeCNAME, recursive)
		if err != nil || len(answer.Answer) == 0 {
			break
		}
		alias, ok := answer.Answer[0].(*dns.CNAME)
		if !ok {
			break
		}
		name = dns.CanonicalName(alias.Target)
	}
	return name
}

// Visible reports whether all servers of the zone have a TXT record, except those that don't answer. It returns an
// error if none does.
func (c Client) Visible(ctx context.Context, r *api.DnsRecord) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	name := c.followAliases(ctx, r.Name)
	// Resolvers only serve to find the zone's own servers. For the record itself, they might answer from their caches.
	zone, err := zoneOf(ctx, c.resolvers(), name, recursive)
	if err != nil {
		return false, err
	}
	servers, err := query(ctx, c.resolvers(), zone, dns.TypeNS, recursive)
	if err != nil {
		return false, err
	}
	var hosts []string
	for _, rr := range servers.Answer {
		if ns, ok := rr.(*dns.NS); ok {
			hosts = append(hosts, ns.Ns)
		}
	}
	results := make(chan presence, len(hosts))
	for _, host := range hosts {
		go func() { results <- c.lookUp(ctx, host, name, r.Value) }()
	}
	count := map[presence]int{}
	for range hosts {
		count[<-results]++
	}
	if count[noResponse] == len(hosts) {
		return false, fmt.Errorf("no server of the zone %s can be asked", zone)
	}
	return count[absent] == 0, nil
}

// presence is what one server says about a record.
type presence int

const (
	noResponse presence = iota
	absent
	present
)

// lookUp asks one server of a zone whether it has a TXT record with a value.
func (c Client) lookUp(ctx context.Context, host, name, value string) presence {
	answer, err := query(ctx, c.addressesOf(ctx, host), name, dns.TypeTXT, authoritative)
	if err != nil {
		return noResponse
	}
	for _, rr := range answer.Answer {
		// A TXT record may be split into several strings.
		if txt, ok := rr.(*dns.TXT); ok && strings.Join(txt.Txt, "") == value {
			return present
		}
	}
	return absent
}

// addressesOf returns the IPv4 and IPv6 addresses of a zone's server, as far as they can be resolved.
func (c Client) addressesOf(ctx context.Context, host string) []server {
	var addresses []server
	for _, kind := range []uint16{dns.TypeA, dns.TypeAAAA} {
		found, err := query(ctx, c.resolvers(), host, kind, recursive)
		if err != nil {
			continue
		}
		for _, rr := range found.Answer {
			ip := ""
			switch rr := rr.(type) {
			case *dns.A:
				ip = rr.A.String()
			case *dns.AAAA:
				ip = rr.AAAA.String()
			default:
				continue
			}
			addresses = append(addresses, server{address: net.JoinHostPort(ip, cmp.Or(c.Port, "53"))})
		}
	}
	return addresses
}
