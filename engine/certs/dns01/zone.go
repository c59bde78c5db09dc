// Package dns01 changes TXT records of the zones that host names are in, so that a CA can verify the names by DNS. It
// does so by dynamic updates (RFC 2136) signed with a key (TSIG, RFC 8945), or by a command of the host. It also
// reports whether the servers of a zone have a record.
package dns01

import (
	"context"
	"fmt"

	"github.com/miekg/dns"

	"orch/engine/api"
)

// Client implements issuer.DNS and may be used concurrently.
type Client struct {
	Resolvers []string // HOST:PORT; empty: the host's
	Port      string   // of the zones' servers; empty: 53
}

// Create creates a TXT record. Others of the same name stay.
func (c Client) Create(ctx context.Context, s *api.DnsSettings, r *api.DnsRecord) error {
	if s.Exec != "" {
		return run(ctx, s.Exec, "present", r)
	}
	return c.update(ctx, s, r, (*dns.Msg).Insert)
}

// Remove removes a TXT record. It is no error if there is no such record.
func (c Client) Remove(ctx context.Context, s *api.DnsSettings, r *api.DnsRecord) error {
	if s.Exec != "" {
		return run(ctx, s.Exec, "cleanup", r)
	}
	return c.update(ctx, s, r, (*dns.Msg).Remove)
}

// ttl is the TTL of new records, in seconds. They are needed only once.
const ttl = 60

// update sends a dynamic update of one record. If its name is an alias (CNAME), it changes what that leads to.
func (c Client) update(
	ctx context.Context, s *api.DnsSettings, r *api.DnsRecord, change func(*dns.Msg, []dns.RR),
) error {
	to := server{address: s.Server, key: s.KeyName, secret: s.Key}
	name := c.followAliases(ctx, r.Name)
	zone, err := zoneOf(ctx, []server{to}, name, authoritative)
	if err != nil {
		return err
	}
	m := new(dns.Msg).SetUpdate(zone)
	change(m, []dns.RR{&dns.TXT{
		Hdr: dns.RR_Header{Name: name, Rrtype: dns.TypeTXT, Class: dns.ClassINET, Ttl: ttl}, Txt: []string{r.Value},
	}})
	answer, err := to.ask(ctx, m)
	if err == nil && answer.Rcode != dns.RcodeSuccess {
		err = fmt.Errorf("%s refuses to change the zone %s: %s", s.Server, zone, dns.RcodeToString[answer.Rcode])
	}
	return err
}
