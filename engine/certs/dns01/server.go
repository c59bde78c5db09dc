package dns01

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"time"

	"github.com/miekg/dns"
)

const (
	// responseTimeout limits how long a server may take to answer by UDP, and again by TCP.
	responseTimeout = 3 * time.Second
	// fudge is how far the clocks of the engine and the server may differ, in seconds.
	fudge = 300
)

// server is a DNS server.
type server struct {
	address string // HOST:PORT
	key     string // name of the TSIG key; empty: requests aren't signed
	secret  []byte
}

// ask sends a request, by UDP, and then by TCP if the answer is truncated or missing.
func (s server) ask(ctx context.Context, m *dns.Msg) (answer *dns.Msg, err error) {
	for _, network := range []string{"udp", "tcp"} {
		client := &dns.Client{Net: network, Timeout: responseTimeout}
		request := m.Copy()
		if s.key != "" {
			key := dns.CanonicalName(s.key)
			client.TsigSecret = map[string]string{key: base64.StdEncoding.EncodeToString(s.secret)}
			request.SetTsig(key, dns.HmacSHA256, fudge, time.Now().Unix())
		}
		answer, _, err = client.ExchangeContext(ctx, request, s.address)
		// A response that refuses the signature may come with an error, which says less.
		if refused := s.refusal(answer); refused != nil {
			return nil, refused
		}
		if err == nil && !answer.Truncated {
			return answer, nil
		}
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.address, err)
	}
	return answer, nil
}

// refusal returns why a server doesn't accept the signature of a request, or nil.
func (s server) refusal(answer *dns.Msg) error {
	if answer == nil || s.key == "" {
		return nil
	}
	// The reason is in the signature of the response. NOTAUTH is only about the key if the response isn't signed.
	var code uint16
	switch signature := answer.IsTsig(); {
	case signature != nil && signature.Error != 0:
		code = signature.Error
	case signature == nil && answer.Rcode == dns.RcodeNotAuth:
		code = dns.RcodeNotAuth
	default:
		return nil
	}
	switch code {
	case dns.RcodeBadKey:
		return fmt.Errorf("%s doesn't know the key %q with hmac-sha256", s.address, s.key)
	case dns.RcodeBadSig:
		return fmt.Errorf("%s has another secret for the key %q", s.address, s.key)
	case dns.RcodeBadTime:
		return fmt.Errorf("the clock of %s differs by more than %d s", s.address, fudge)
	}
	return fmt.Errorf("%s doesn't accept the key %q: %s", s.address, s.key, dns.RcodeToString[int(code)])
}

// queryMode says whether a server may ask others.
type queryMode int

const (
	authoritative queryMode = iota // it answers from its own zones
	recursive
)

// query asks servers one after the other until one answers.
func query(ctx context.Context, servers []server, name string, kind uint16, mode queryMode) (*dns.Msg, error) {
	m := new(dns.Msg).SetQuestion(name, kind)
	m.RecursionDesired = mode == recursive
	err := errors.New("the host has no DNS server")
	for _, s := range servers {
		var answer *dns.Msg
		if answer, err = s.ask(ctx, m); err == nil {
			return answer, nil
		}
	}
	return nil, err
}

// zoneOf returns the zone that a name is in. It asks for the SOA record of the name, and then of each of its parents.
func zoneOf(ctx context.Context, servers []server, name string, mode queryMode) (string, error) {
	for at, end := 0, false; !end; at, end = dns.NextLabel(name, at) {
		answer, err := query(ctx, servers, name[at:], dns.TypeSOA, mode)
		if err != nil {
			return "", err
		}
		// For a name inside a zone, the SOA record is in the authority section (Ns).
		for _, rr := range append(answer.Answer, answer.Ns...) {
			if soa, ok := rr.(*dns.SOA); ok && dns.IsSubDomain(soa.Hdr.Name, name) {
				return soa.Hdr.Name, nil
			}
		}
	}
	// There is a server, or query would have failed.
	return "", fmt.Errorf("%s knows no zone with the name %s", servers[0].address, name)
}
