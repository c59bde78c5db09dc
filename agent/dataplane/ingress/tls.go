package ingress

import (
	"context"
	"crypto/tls"
	"errors"
	"io"

	"orch/engine/api"
)

// isHTTPS reports whether the frontend's clients use TLS.
func (f *frontend) isHTTPS() bool { return f.protocol == api.ProtocolHTTPS }

// scheme returns the scheme of the URLs by which clients reach the frontend.
func (f *frontend) scheme() string {
	if f.isHTTPS() {
		return "https"
	}
	return "http"
}

// newTLS returns the TLS settings of HTTPS ports: TLS 1.2 and 1.3 with the cipher suites that have forward secrecy and
// authenticated encryption, as Mozilla's "intermediate" configuration recommends.
func newTLS(c *certificates, t *tickets) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS12, GetCertificate: c.forHello,
		NextProtos:  []string{"h2", "http/1.1", alpnChallenge},
		WrapSession: t.wrap, UnwrapSession: t.unwrap,
		CipherSuites: []uint16{
			tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
			tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
			tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
		},
	}
}

// plainRequest is the answer to a client that sends HTTP without TLS.
const plainRequest = "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\n" +
	"this port is for HTTPS: use https:// in the URL\n"

// handshakeResult is how a connection continues after its TLS handshake.
type handshakeResult uint8

const (
	handshakeClosed handshakeResult = iota // there is nothing to serve, and the connection is closed
	handshakeHTTP1
	handshakeHTTP2
	handshakePassthrough // a task has to terminate TLS; wire.hello has its backend
)

// handshake performs the TLS handshake of a new connection from an address, of which some bytes were already read.
func (f *frontend) handshake(ctx context.Context, c socket, address string, read []byte) (*secured, handshakeResult) {
	s, err := newSecured(c, read, f.tls)
	if err != nil {
		c.Close()
		return nil, handshakeClosed
	}
	if all := f.routing.Load(); all != nil && all.rules.ByName {
		s.wire.hello = &hello{address: address} // forHello fills it in during the handshake
	}
	ctx, cancel := context.WithTimeout(ctx, f.limits.Handshake)
	defer cancel()
	err = s.HandshakeContext(ctx)
	if errors.Is(err, errPassthrough) {
		return s, handshakePassthrough
	}
	var notTLS tls.RecordHeaderError
	if errors.As(err, &notTLS) && token[notTLS.RecordHeader[0]] { // it starts like an HTTP method
		_, _ = io.WriteString(c, plainRequest)
	}
	state := s.ConnectionState()
	isChallenge := state.NegotiatedProtocol == alpnChallenge // a CA only wants to see the certificate
	if err != nil || isChallenge {
		s.Close()
		return nil, handshakeClosed
	}
	if h := s.wire.hello; h != nil && h.certRequest != nil {
		s.peer = h.certRequest.NewPeer(state.PeerCertificates)
	}
	s.wire.hello = nil
	if state.NegotiatedProtocol == "h2" {
		return s, handshakeHTTP2
	}
	return s, handshakeHTTP1
}
