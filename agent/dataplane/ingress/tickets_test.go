package ingress

import (
	"crypto/tls"
	"io"
	"testing"

	"orch/engine/api"
)

// ticketKeys returns keys of session tickets that differ in their first byte.
func ticketKeys(first ...byte) (all [][]byte) {
	for _, b := range first {
		key := make([]byte, 32)
		key[0] = b
		all = append(all, key)
	}
	return all
}

// A client resumes its session at any publisher with the same keys, also while one of them has rotated them already.
func TestResume(t *testing.T) {
	const host = "shop.test"
	a, b := start(t), start(t)
	places := map[*Publisher]string{a: free(t), b: free(t)}
	roots := certify(t, a, host)
	if err := b.Certify([]*api.NameCertificate{a.certificates.find(host).from}); err != nil {
		t.Fatal(err)
	}
	for p, at := range places {
		dialable(t, p, ruled(at, api.ProtocolHTTPS, &api.Rule{Host: host, Path: "/", Redirect: "https://other.test"}))
	}
	for version, name := range map[uint16]string{tls.VersionTLS12: "TLS 1.2", tls.VersionTLS13: "TLS 1.3"} {
		client := &tls.Config{
			RootCAs: roots, ServerName: host, MaxVersion: version, ClientSessionCache: tls.NewLRUClientSessionCache(1),
		}
		request := "GET / HTTP/1.1\r\nHost: shop.test\r\nConnection: close\r\n\r\n"
		visit := func(what string, p *Publisher, resumes bool) {
			t.Helper()
			c, err := tls.Dial("tcp", places[p], client)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			if _, err := io.WriteString(c, request); err != nil {
				t.Fatal(err)
			}
			if _, err := io.ReadAll(c); err != nil { // with TLS 1.3, the ticket comes with the response
				t.Fatal(err)
			}
			if got := c.ConnectionState().DidResume; got != resumes {
				t.Errorf("%s, %s: resumed: %t, want %t", name, what, got, resumes)
			}
		}
		a.SetTicketKeys(nil)
		b.SetTicketKeys(nil)
		visit("without common keys", a, false)
		visit("again", a, true)
		visit("at another one", b, false)
		a.SetTicketKeys(ticketKeys(1, 2))
		b.SetTicketKeys(ticketKeys(1, 2))
		visit("with new keys", a, false)
		visit("at another one", b, true)
		b.SetTicketKeys(ticketKeys(2, 3, 1))
		visit("after its rotation", b, true) // and gets a ticket by key 2
		visit("at one that lags", a, true)   // and gets a ticket by key 1
		b.SetTicketKeys(ticketKeys(3, 4, 2))
		visit("after its key was deleted", b, false)
		b.SetTicketKeys(nil)
		visit("without the label of such nodes", b, false)
	}
}

// Settings that are chosen for a connection use the keys of that time, although they were derived earlier.
func TestResumeWithOtherSettings(t *testing.T) {
	p := &Publisher{}
	roots := certify(t, p, "shop.test")
	settings := newTLS(&p.certificates, &p.tickets)
	chosen := settings.Clone()
	settings.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { return chosen, nil }
	p.SetTicketKeys(ticketKeys(1, 2))
	l, err := tls.Listen("tcp", "127.0.0.1:0", settings)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client := &tls.Config{
		RootCAs: roots, ServerName: "shop.test", ClientSessionCache: tls.NewLRUClientSessionCache(1),
	}
	for i, step := range []struct {
		keys    [][]byte
		resumes bool
	}{{ticketKeys(1, 2), false}, {ticketKeys(2, 3, 1), true}, {ticketKeys(4, 5), false}} {
		p.SetTicketKeys(step.keys)
		served := make(chan error, 1)
		go func() {
			c, err := l.Accept()
			if err == nil {
				_, err = io.WriteString(c, "hello")
				c.Close()
			}
			served <- err
		}()
		c, err := tls.Dial("tcp", l.Addr().String(), client)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadAll(c); err != nil {
			t.Fatal(err)
		}
		if got := c.ConnectionState().DidResume; got != step.resumes {
			t.Errorf("connection %d: resumed: %t", i+1, got)
		}
		c.Close()
		if err := <-served; err != nil {
			t.Fatal(err)
		}
	}
}
