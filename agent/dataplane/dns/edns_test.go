package dns

import (
	"testing"

	"github.com/miekg/dns"
)

// Questions with EDNS get a response with EDNS, and no others do; the OPT record of an
// upstream server isn't passed on.
func TestExtended(t *testing.T) {
	ask := func(size uint16, do bool, version uint8) func(*dns.Msg) {
		return func(q *dns.Msg) { q.SetEdns0(size, do).IsEdns0().SetVersion(version) }
	}
	for name, c := range map[string]struct {
		ask  func(*dns.Msg)
		from func(*dns.Msg) // changes the response as an upstream server would
		opt  bool
		do   bool
		code int
	}{
		"plain":           {},
		"plain, answered": {from: ask(4096, false, 0)},
		"EDNS":            {ask: ask(4096, false, 0), opt: true},
		"EDNS, answered":  {ask: ask(4096, true, 0), from: ask(512, false, 0), opt: true, do: true},
		"refused": {
			ask: ask(1400, false, 0), opt: true,
			from: func(a *dns.Msg) { a.Rcode = dns.RcodeRefused }, code: dns.RcodeRefused,
		},
		"a future version": {ask: ask(4096, false, 1), opt: true, code: dns.RcodeBadVers},
	} {
		q := new(dns.Msg).SetQuestion("web.", dns.TypeA)
		if c.ask != nil {
			c.ask(q)
		}
		a := new(dns.Msg).SetReply(q)
		if c.from != nil {
			c.from(a)
		}
		wire, err := withEDNS(q, a).Pack()
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		got := new(dns.Msg)
		if err := got.Unpack(wire); err != nil {
			t.Fatal(err)
		}
		opt := got.IsEdns0()
		if (opt != nil) != c.opt || len(got.Extra) > 1 || got.Rcode != c.code || got.Id != q.Id {
			t.Errorf("%s: %v", name, got)
		}
		if opt != nil && (opt.UDPSize() != largest || opt.Do() != c.do || opt.Version() != 0) {
			t.Errorf("%s: %v", name, opt)
		}
	}
}
