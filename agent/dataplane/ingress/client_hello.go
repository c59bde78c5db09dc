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
	address     string                    // of the client
	read        []byte                    // from the client, until the host name is known
	hasName     bool                      // the ClientHello has arrived, with the host name
	postgres    bool                      // the client has asked for TLS as PostgreSQL's do
	isMuted     bool                      // the client gets nothing from this process's TLS
	backend     *backend                  // whose tasks terminate the connection; nil: this process does
	certRequest *rules.CertificateRequest // nil: the client isn't asked for a certificate
}

var (
	errPassthrough = errors.New("a task terminates the connection")
	errDenied      = errors.New("the client may not connect")
	errStopped     = errors.New("the service is stopped")
)

// accessDenied is a record with the alert of that name (RFC 8446, section 6).
var accessDenied = []byte{21, 3, 3, 0, 2, 2, 49}

// forHello implements tls.Config.GetConfigForClient by the rules for the host name. Without a result or an error, the
// handshake continues with the port's usual settings.
func (f *frontend) forHello(info *tls.ClientHelloInfo) (*tls.Config, error) {
	w, all := info.Conn.(*wire), f.routing.Load()
	h := w.hello
	if h == nil || all == nil {
		return nil, nil
	}
	h.hasName = true
	if rule := all.rules.Passthrough(info.ServerName); rule != nil {
		return nil, w.stopForPassthrough(rule, all.backends[rule.Index])
	}
	h.read = nil // no task needs a replay
	if h.postgres {
		return nil, errDenied // this process would go on with HTTP, which a PostgreSQL client doesn't speak
	}
	if slices.Equal(info.SupportedProtos, []string{alpnChallenge}) {
		return nil, nil // a CA that checks the host name has no client certificate
	}
	h.certRequest = all.rules.CertificateRequest(info.ServerName)
	if h.certRequest == nil {
		return nil, nil
	}
	c := f.tls.Clone()
	c.ClientAuth = tls.RequestClientCert // rules.Rule.Answer refuses requests without one
	c.ClientCAs = h.certRequest.CAs
	// A client that resumes a session isn't asked for a certificate, and its session may have begun under a host name
	// that needed none. So each connection gets a full handshake.
	c.SessionTicketsDisabled = true
	return c, nil
}

// stopForPassthrough returns the error that stops crypto/tls for a host name whose tasks terminate TLS.
func (w *wire) stopForPassthrough(rule *rules.Rule, to *backend) error {
	h := w.hello
	if !rule.Admits(h.address) {
		_, _ = w.Write(accessDenied)
		h.isMuted = true // or crypto/tls would add its own alert, which is always internal_error
		return errDenied
	}
	if rule.Closed {
		return errStopped // the client gets the alert internal_error
	}
	// An error is the only way to stop crypto/tls. Its alert must not reach the client, whose handshake goes on.
	h.isMuted = true
	h.backend = to
	return errPassthrough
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
