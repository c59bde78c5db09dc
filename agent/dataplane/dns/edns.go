package dns

import (
	"slices"

	"github.com/miekg/dns"
)

// largest is the size in bytes of the largest UDP response that no common link fragments
// (DNS Flag Day 2020).
const largest = 1232

// withEDNS gives response a the OPT record that question q asks for (RFC 6891). One from
// an upstream server is dropped, as it describes the hop to that server.
func withEDNS(q, a *dns.Msg) *dns.Msg {
	a.Extra = slices.DeleteFunc(a.Extra, func(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeOPT })
	asked := q.IsEdns0()
	if asked == nil {
		return a
	}
	if asked.Version() != 0 {
		a = failure(q, dns.RcodeBadVers)
	}
	a.SetEdns0(largest, asked.Do())
	return a
}

// maxResponseSize returns how many bytes fit into a UDP response to q.
func maxResponseSize(q *dns.Msg) int {
	if opt := q.IsEdns0(); opt != nil && opt.UDPSize() > dns.MinMsgSize {
		return min(int(opt.UDPSize()), largest)
	}
	return dns.MinMsgSize
}
