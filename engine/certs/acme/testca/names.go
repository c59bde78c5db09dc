package testca

import (
	"net"
	"slices"
	"sync"

	"github.com/miekg/dns"
)

// DNSKey and DNSSecret are the key that signs updates, with hmac-sha256. DNSSecret is base64.
const (
	DNSKey    = "orch"
	DNSSecret = "c2VjcmV0IG9mIHRoZSB6b25lIGV4YW1wbGUuY29tLi4="
)

// zone is the one that takes updates.
const zone = "example.com."

// Names is a DNS server. It resolves every name to 127.0.0.1 or the addresses of LeadTo, and is the only server of the
// zone example.com, whose TXT records may be changed by signed updates (RFC 2136).
type Names struct {
	Address  string // HOST:PORT, UDP and TCP
	udp, tcp *dns.Server
	mu       sync.Mutex
	records  map[string][]string // TXT
	aliases  map[string]string
	leads    []net.IP // in turn
}

// StartNames starts a DNS server.
func StartNames() (*Names, error) {
	p, l, err := listen()
	for range 20 { // the port may be in use by TCP
		if err == nil {
			break
		}
		p, l, err = listen()
	}
	if err != nil {
		return nil, err
	}
	n := &Names{Address: l.Addr().String(), records: map[string][]string{}, aliases: map[string]string{},
		leads: []net.IP{net.IPv4(127, 0, 0, 1)}}
	secrets := map[string]string{DNSKey + ".": DNSSecret}
	accept := func(dns.Header) dns.MsgAcceptAction { return dns.MsgAccept } // also updates
	n.tcp = &dns.Server{Listener: l, Handler: n, TsigSecret: secrets, MsgAcceptFunc: accept}
	n.udp = &dns.Server{PacketConn: p, Handler: n, TsigSecret: secrets, MsgAcceptFunc: accept}
	go n.tcp.ActivateAndServe() // until Close
	go n.udp.ActivateAndServe() // until Close
	return n, nil
}

// listen listens on a port of 127.0.0.1 by UDP and TCP.
func listen() (net.PacketConn, net.Listener, error) {
	p, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		return nil, nil, err
	}
	l, err := net.Listen("tcp", p.LocalAddr().String())
	if err != nil {
		p.Close()
	}
	return p, l, err
}

// Close stops the server.
func (n *Names) Close() {
	_, _ = n.tcp.Shutdown(), n.udp.Shutdown() // nobody asks it any more
}

// Alias makes a name an alias (CNAME) of another one.
func (n *Names) Alias(name, target string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.aliases[name] = target
}

// LeadTo has all names resolved to one of these addresses, in turn.
func (n *Names) LeadTo(addresses ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.leads = nil
	for _, a := range addresses {
		n.leads = append(n.leads, net.ParseIP(a))
	}
}

// Records returns the values of the TXT records of a name.
func (n *Names) Records(name string) []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.records[name])
}

// resolve returns the records of one type for a name, or for its target if it is an alias.
func (n *Names) resolve(name string, kind uint16) []dns.RR {
	var r dns.Msg
	n.answer(&r, dns.Question{Name: dns.Fqdn(name), Qtype: kind})
	return slices.DeleteFunc(r.Answer, func(rr dns.RR) bool { return rr.Header().Rrtype != kind })
}

// ServeDNS answers a request.
func (n *Names) ServeDNS(w dns.ResponseWriter, q *dns.Msg) {
	r := new(dns.Msg).SetReply(q)
	signature := q.IsTsig()
	switch {
	case signature != nil && w.TsigStatus() != nil:
		r.Rcode = dns.RcodeNotAuth
		r.SetTsig(signature.Hdr.Name, signature.Algorithm, signature.Fudge, int64(signature.TimeSigned))
		refusal := r.IsTsig()
		refusal.Error = dns.RcodeBadSig
		if signature.Hdr.Name != DNSKey+"." {
			refusal.Error = dns.RcodeBadKey
		}
		_ = w.WriteMsg(r) // a client that has gone needs none
		return
	case q.Opcode == dns.OpcodeUpdate && signature == nil:
		r.Rcode = dns.RcodeRefused
	case q.Opcode == dns.OpcodeUpdate && q.Question[0].Name != zone:
		r.Rcode = dns.RcodeNotAuth
	case q.Opcode == dns.OpcodeUpdate:
		n.update(q.Ns) // an update has its records in the authority section
	default:
		n.answer(r, q.Question[0])
	}
	if signature != nil {
		r.SetTsig(signature.Hdr.Name, signature.Algorithm, signature.Fudge, int64(signature.TimeSigned))
	}
	_ = w.WriteMsg(r) // a client that has gone needs none
}

func (n *Names) update(all []dns.RR) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, rr := range all {
		txt, ok := rr.(*dns.TXT)
		if !ok {
			continue
		}
		name := txt.Hdr.Name
		n.records[name] = slices.DeleteFunc(n.records[name], func(value string) bool { return value == txt.Txt[0] })
		if txt.Hdr.Class == dns.ClassINET { // a removal has the class NONE
			n.records[name] = append(n.records[name], txt.Txt[0])
		}
	}
}

func (n *Names) answer(r *dns.Msg, q dns.Question) {
	n.mu.Lock()
	defer n.mu.Unlock()
	header := func(name string, kind uint16) dns.RR_Header {
		return dns.RR_Header{Name: name, Rrtype: kind, Class: dns.ClassINET}
	}
	name := q.Name
	if target := n.aliases[name]; target != "" {
		r.Answer = append(r.Answer, &dns.CNAME{Hdr: header(name, dns.TypeCNAME), Target: target})
		name = target
	}
	switch {
	case q.Qtype == dns.TypeA:
		r.Answer = append(r.Answer, &dns.A{Hdr: header(name, dns.TypeA), A: n.leads[0]})
		n.leads = append(n.leads[1:], n.leads[0])
	case q.Qtype == dns.TypeTXT:
		for _, value := range n.records[name] {
			r.Answer = append(r.Answer, &dns.TXT{Hdr: header(name, dns.TypeTXT), Txt: []string{value}})
		}
	case q.Qtype == dns.TypeNS && name == zone:
		r.Answer = append(r.Answer, &dns.NS{Hdr: header(name, dns.TypeNS), Ns: "ns." + zone})
	case dns.IsSubDomain(zone, name):
		r.Ns = append(r.Ns, &dns.SOA{Hdr: header(zone, dns.TypeSOA), Ns: "ns." + zone, Mbox: "admin." + zone})
	}
}
