package ingress

import (
	"context"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"slices"
	"strings"
	"time"
)

// ServeHTTP forwards a request and its response. Once the frontend is retired, it makes clients reconnect to this
// process's successor.
func (two *http2) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if two.front.retired.Load() {
		w.Header().Set("Connection", "close") // makes net/http send GOAWAY
	}
	r.RequestURI = unmaskPercent(r.RequestURI)
	if refused := checkTargetHTTP2(r); refused != nil {
		refused.write(w, r, &route{})
		return
	}
	acceptsTrailers := r.Header.Get("Te") == "trailers" // net/http refuses other values
	q := incomingHTTP2(r)
	to, refused := two.front.prepare(r.Context(), &q)
	if to.record != nil {
		w = to.record.countHTTP2(w, r)
		defer to.record.endHTTP2(r)
	}
	if refused != nil {
		to.record.noteFailure(refused)
		refused.write(w, r, &to)
		return
	}
	defer to.visit.end()
	ctx, cancel := context.WithCancelCause(context.WithValue(r.Context(), startKey{}, time.Now()))
	defer cancel(nil)
	s := newStream(w, &two.front.limits, cancel)
	defer s.end()
	to.responseTimer = &stallTimer{onTimeout: func() { s.abort(errLate) }}
	defer to.responseTimer.close()
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{Got1xxResponse: s.inform})
	r = r.WithContext(context.WithValue(ctx, routeKey{}, &to))
	r.RequestURI = string(q.target)
	to.completeHead(r, acceptsTrailers)
	to.limit(s, r)
	a, err := two.roundTrip(r)
	s.stopInforming()
	if err != nil {
		refuse(s, r, err)
		return
	}
	defer a.Body.Close()
	to.responseTimer.close() // the rule's timeout only applies until the response starts
	if to.respondHTTP2(s, a) != nil {
		panic(http.ErrAbortHandler) // resets the stream, so the client notices that the response is incomplete
	}
}

// incomingHTTP2 returns the head of a request, and removes the fields that aren't forwarded.
func incomingHTTP2(r *http.Request) incoming {
	q := incoming{
		protocol: "HTTP/2", method: []byte(r.Method), host: []byte(r.Host), target: []byte(r.RequestURI),
		fields: r.Header, length: max(0, r.ContentLength), isBare: r.ContentLength == 0, canEncode: !isGRPC(r),
		authorization:  []byte(r.Header.Get("Authorization")),
		forwardedFor:   []byte(joined(r.Header, "X-Forwarded-For")),
		forwardedProto: []byte(lastValue(r.Header["X-Forwarded-Proto"])),
		peer:           peerOf(r.Context()),
	}
	q.address, _, _ = net.SplitHostPort(r.RemoteAddr)
	q.hasClaims = keepForwarded(r.Header, inRequest)
	return q
}

// completeHead adds the fields that request.write adds for HTTP/1.
func (to *route) completeHead(r *http.Request, acceptsTrailers bool) {
	if acceptsTrailers {
		r.Header.Set("Te", "trailers")
	}
	for i, value := range [...]string{to.from.address, r.Host, to.from.scheme} {
		if name := clientFields[i]; !to.rule.Reserves([]byte(name)) {
			r.Header.Set(name, value)
		}
	}
	suppressDefaults(r.Header, "User-Agent")
	if r.ContentLength < 0 {
		r.TransferEncoding = []string{"chunked"} // or net/http would drop the trailers of an empty body
	}
	// So far, r.Trailer only has the announced names. net/http fills in their values after the body, and ignores all
	// others, so deleting a name here drops that trailer.
	maps.DeleteFunc(r.Trailer, func(name string, _ []string) bool { return !isTrailer([]byte(name), to.rule) })
}

// suppressDefaults keeps net/http from adding its own values for the fields that a message lacks.
func suppressDefaults(h http.Header, names ...string) {
	for _, name := range names {
		if h[name] == nil {
			h[name] = nil // it only checks for the key
		}
	}
}

// limit applies the limits on a request's size and time.
func (to *route) limit(s *stream, r *http.Request) {
	var timeout time.Duration
	if to.rule != nil && !isGRPC(r) { // gRPC has its own deadlines
		timeout = to.rule.Timeout.AsDuration()
	}
	hasAutoscale := to.backend.meter.Load() != nil
	if hasAutoscale {
		to.attemptTimeout = timeout // call.send starts it, so that waking the service doesn't count
	} else if timeout > 0 {
		to.responseTimer.begin(timeout)
	}
	if r.ContentLength == 0 {
		r.Body = nil
		return
	}
	r.Body = io.NopCloser(r.Body) // a transport closes it even if it can't connect, and another task is tried
	if to.rule != nil && to.rule.MaxBody > 0 {
		r.Body = http.MaxBytesReader(s, r.Body, to.rule.MaxBody)
	}
	if timeout > 0 {
		r.Body = &taskTimedBody{ReadCloser: r.Body, responseTimer: to.responseTimer, timeout: timeout}
	}
	if !isGRPC(r) {
		r.Body = s.upload(r.Body) // a gRPC stream may pause for any time
	}
}

// respondHTTP2 forwards a task's final response.
func (to *route) respondHTTP2(s *stream, a *http.Response) error {
	revealFields(a.Header)
	keepForwarded(a.Header, inResponse)
	if len(a.Trailer) > 0 { // net/http has moved the announcement there
		a.Header.Set("Trailer", strings.Join(slices.Sorted(maps.Keys(a.Trailer)), ", "))
	}
	isEmpty := a.StatusCode == http.StatusNoContent || a.StatusCode == http.StatusNotModified
	if isEmpty {
		a.Header.Del("Content-Length") // Go's client would expect a body
	}
	e := to.changeResponse(a.StatusCode, a.Header)
	h := s.Header()
	maps.Copy(h, a.Header)
	suppressDefaults(h, "Content-Type", "Content-Length", "Date")
	s.WriteHeader(a.StatusCode)
	clear(h) // or a field would be repeated in a trailer of the same name
	if e != nil {
		return s.copyCompressed(a.Body, e)
	}
	if isEmpty || a.Request.Method == http.MethodHead {
		return nil
	}
	if err := s.copy(a.Body, a.ContentLength); err != nil {
		return err
	}
	for name, values := range a.Trailer {
		if len(values) > 0 && isTrailer([]byte(name), nil) { // net/http never ends a stream whose trailers are empty
			h[http.TrailerPrefix+name] = values
		}
	}
	return nil
}
