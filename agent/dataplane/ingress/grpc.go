package ingress

import (
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// gRPC clients expect failures as a status in a response without a body ("trailers-only"). They
// derive a status from any other response themselves, and not always the right one.

const (
	deadlineExceeded = "4"
	unavailable      = "14"
)

func isGRPC(r *http.Request) bool {
	kind := r.Header.Get("Content-Type")
	rest, ok := strings.CutPrefix(kind, "application/grpc")
	if !ok {
		return false
	}
	return rest == "" || rest[0] == '+' || rest[0] == ';' // not grpc-web
}

// grpcStatus returns the trailers for a failed request. If its deadline has passed, that is the
// reason: some servers reset the stream at that moment.
func grpcStatus(r *http.Request, err error) http.Header {
	code := unavailable
	text := publicText(err, routeOf(r.Context()).rule)
	start, _ := r.Context().Value(startKey{}).(time.Time)
	if within, ok := grpcTimeout(r.Header.Get("Grpc-Timeout")); ok && time.Since(start) >= within {
		code, text = deadlineExceeded, "deadline exceeded"
	}
	return http.Header{"Grpc-Status": {code}, "Grpc-Message": {url.PathEscape(text)}}
}

// grpcTimeout parses a Grpc-Timeout header: up to 8 digits and a unit.
func grpcTimeout(text string) (time.Duration, bool) {
	units := map[byte]time.Duration{
		'H': time.Hour, 'M': time.Minute, 'S': time.Second,
		'm': time.Millisecond, 'u': time.Microsecond, 'n': time.Nanosecond,
	}
	if len(text) < 2 || len(text) > 9 {
		return 0, false
	}
	unit, known := units[text[len(text)-1]]
	n, err := strconv.ParseUint(text[:len(text)-1], 10, 32)
	if !known || err != nil {
		return 0, false
	}
	if unit == time.Hour { // 8 digits of hours overflow a Duration
		n = min(n, 1<<20)
	}
	return time.Duration(n) * unit, true
}
