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
	// aliases is how many aliases are followed.
	aliases = 8
	// lookWithin limits how long a look at all servers of a zone takes.
	lookWithin = 15 * time.Second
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

// target returns the name that an alias leads to, or the name itself. CAs follow aliases, too.
func (c Client) target(ctx context.Context, name string) string {
	for range aliases {
		answer, err := query(ctx, c.resolvers(), name, dns.TypeCNAME, true)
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
	ctx, cancel := context.WithTimeout(ctx, lookWithin)
	defer cancel()
	name := c.target(ctx, r.Name)
	zone, err := zoneOf(ctx, c.resolvers(), name, true)
	if err != nil {
		return false, err
	}
	servers, err := query(ctx, c.resolvers(), zone, dns.TypeNS, true)
	if err != nil {
		return false, err
	}
	var hosts []string
	for _, rr := range servers.Answer {
		if ns, ok := rr.(*dns.NS); ok {
			hosts = append(hosts, ns.Ns)
		}
	}
	type result struct{ answers, has bool }
	results := make(chan result, len(hosts))
	for _, host := range hosts {
		go func() {
			answers, has := c.has(ctx, host, name, r.Value)
			results <- result{answers, has}
		}()
	}
	answered, all := false, true
	for range hosts {
		r := <-results
		answered = answered || r.answers
		all = all && (r.has || !r.answers)
	}
	if !answered {
		return false, fmt.Errorf("no server of the zone %s can be asked", zone)
	}
	return all, nil
}

// has reports whether a server of a zone answers, and has a TXT record.
func (c Client) has(ctx context.Context, host, name, value string) (answers, has bool) {
	var addresses []server
	for _, kind := range []uint16{dns.TypeA, dns.TypeAAAA} {
		found, err := query(ctx, c.resolvers(), host, kind, true)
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
	answer, err := query(ctx, addresses, name, dns.TypeTXT, false)
	if err != nil {
		return false, false
	}
	for _, rr := range answer.Answer {
		if txt, ok := rr.(*dns.TXT); ok && strings.Join(txt.Txt, "") == value {
			return true, true
		}
	}
	return true, false
}
