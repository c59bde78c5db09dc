package relay

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
)

// A request to movedPath tells a node the new address of the caller's engine, in addressHeader.
const (
	movedPath     = "/moved"
	addressHeader = "Orch-Address"
)

// TellAddress tells the node whose relay is at one address that this node's engine is at another. Older relays ignore
// that without an error.
func TellAddress(ctx context.Context, relay string, config *tls.Config, engine string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+relay+movedPath, nil)
	if err != nil {
		return err
	}
	request.Header.Set(addressHeader, engine)
	transport := &http.Transport{
		TLSClientConfig: config, ForceAttemptHTTP2: true, DisableKeepAlives: true, TLSHandshakeTimeout: nodeDialTimeout,
		DialContext: (&net.Dialer{Timeout: connectTimeout}).DialContext,
	}
	defer transport.CloseIdleConnections()
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	return refusal(response)
}

func (s *Server) serveMoved(w http.ResponseWriter, r *http.Request, node string) {
	address := r.Header.Get(addressHeader)
	if _, _, err := net.SplitHostPort(address); err != nil {
		http.Error(w, "the address must be host:port", http.StatusBadRequest)
		return
	}
	s.Moved(node, address)
}
