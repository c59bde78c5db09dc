package health

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"syscall"

	"orch/engine/api"
)

// Visit sends a rollout's request to the task at an IP address, and only waits for the head of the response.
func Visit(ctx context.Context, address string, q *api.VisitQuery) *api.VisitResult {
	ctx, cancel := context.WithTimeout(ctx, q.Timeout.AsDuration())
	defer cancel()
	where := &url.URL{Scheme: "http", Host: net.JoinHostPort(address, strconv.Itoa(int(q.Port))), Path: q.Path}
	transport := &http.Transport{DisableKeepAlives: true, TLSHandshakeTimeout: q.Timeout.AsDuration()}
	if q.TlsName != "" {
		where.Scheme = "https"
		// The task runs on this node, and nothing but the status of its response is used.
		transport.TLSClientConfig = &tls.Config{ServerName: q.TlsName, InsecureSkipVerify: true}
	}
	request := &http.Request{
		Method: http.MethodGet, URL: where, Host: q.Host, Header: http.Header{"User-Agent": {"orch-probe"}},
	}
	for name, value := range q.Headers {
		if value != "" { // a route removes a header by an empty value
			request.Header.Set(name, value)
		}
	}
	response, err := transport.RoundTrip(request.WithContext(ctx))
	if err != nil {
		return &api.VisitResult{Refused: errors.Is(err, syscall.ECONNREFUSED), Hangs: ctx.Err() != nil}
	}
	response.Body.Close()
	if response.StatusCode == http.StatusServiceUnavailable && response.Header.Get("Retry-After") != "" {
		return &api.VisitResult{} // this is how programs announce their maintenance (RFC 9110, 15.6.4)
	}
	return &api.VisitResult{Status: uint32(response.StatusCode)}
}
