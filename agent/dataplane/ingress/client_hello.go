package ingress

import (
	"crypto/tls"
	"errors"
	"net"
	"slices"

	"orch/agent/dataplane/rules"
)

// hello is the start of a TLS connection on a port where the host name decides how it continues: a task may terminate
// it, or the client may be asked for a certificate.
type hello struct {
	address  string          // of the client
	read     []byte          // from the client, until the host name is known
	known    bool            // the ClientHello has arrived, with the host name
	postgres bool            // the client has asked for TLS as PostgreSQL's do
	silent   bool            // the client gets nothing from this process's TLS
	to       *backend        // whose tasks terminate the connection; nil: this process does
	question *rules.Question // nil: the client isn't asked for a certificate
}

var (
	errPassthrough = errors.New("a task terminates the connection")
	errDenied      = errors.New("the client may not connect")
	errStopped     = errors.New("the service is stopped")
)

// accessDenied is a record with the alert of that name (RFC 8446, section 6).
var accessDenied = []byte{21, 3, 3, 0, 2, 2, 49}

// forHello implements tls.Config.GetConfigForClient by the rules for the host name.
func (f *frontend) forHello(info *tls.ClientHelloInfo) (*tls.Config, error) {
	w, all := info.Conn.(*wire), f.routing.Load()
	h := w.hello
	if h == nil || all == nil {
		return nil, nil
	}
	h.known = true
	if rule := all.rules.Passthrough(info.ServerName); rule != nil {
		switch {
		case !rule.Admits(h.address):
			_, _ = w.Write(accessDenied)
			h.silent = true
			return nil, errDenied
		case rule.Closed:
			return nil, errStopped // the client gets the alert internal_error
		}
		// An error is the only way to stop crypto/tls. Its alert must not reach the client, whose handshake goes on.
		h.silent, h.to = true, all.to[rule.Index]
		return nil, errPassthrough
	}
	h.read = nil
	if h.postgres {
		return nil, errDenied // this process would go on with HTTP, which a PostgreSQL client doesn't speak
	}
	if slices.Equal(info.SupportedProtos, []string{alpnChallenge}) {
		return nil, nil // a CA that checks the host name has no client certificate
	}
	h.question = all.rules.Question(info.ServerName)
	if h.question == nil {
		return nil, nil
	}
	c := f.tls.Clone()
	c.ClientAuth, c.ClientCAs = tls.RequestClientCert, h.question.CAs // rules.Rule.Answer refuses requests without one
	// A resumed session isn't asked, and may be that of another host name.
	c.SessionTicketsDisabled = true
	return c, nil
}

// replay sends a task everything that the client has sent so far.
func (w *wire) replay(task net.Conn) error {
	if w.hello.postgres {
		if err := askPostgres(task); err != nil {
			return err
		}
	}
	all := w.hello.read
	if w.rest.hasData() {
		all = append(all, w.rest.in[w.rest.from:w.rest.to]...)
		w.rest.release()
	}
	_, err := task.Write(all)
	return err
}
