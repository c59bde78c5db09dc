package ingress

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"pgregory.net/rapid"

	"orch/engine/api"
)

// The generators leave out what HTTP/2 forbids, and the differences that agent/DESIGN.md lists.
var (
	commonFields = []string{
		"x-a: 1", "x-a: 2, 3", "x_a: 4", "x-empty: ", "x-bytes: \xff\t\"é", "x-sum: early", "pragma: no-cache",
		"content-type: text/html", "content-type: image/png", "content-type: ", "content-encoding: br",
		"cache-control: no-transform", "content_length: 5", "http2-settings: x", "proxy-authorization: Basic YTpi",
		"proxy-authenticate: Basic", "forwarded: for=192.0.2.1", "x-forwarded-for: 192.0.2.1", "te: trailers",
		"x_forwarded_for: 192.0.2.2", "x-real-ip: 192.0.2.3", "x-orch-outcome: error x", "x-orch-mirrored: true",
		"x-long: " + strings.Repeat("x", 5000),
	}
	requestFields = append([]string{
		"accept-encoding: gzip", "origin: https://app.test", "access-control-request-method: PUT", "cookie: a=1; b=2",
		"user-agent: test", "authorization: Basic YTpi", `if-none-match: W/"1"`, `if-match: W/"1"`, "remote-user: root",
		"x-forwarded-proto: https", "x-forwarded-for: 192.0.2.4, 127.0.0.1", "x-forwarded-host: other.test",
		"x-forwarded-prefix: /x", "client-cert: :eA==:", "range: bytes=0-1", "expect: other", "x-deny: 1",
	}, commonFields...)
	responseFields = append([]string{
		"content-type: text/plain", "x-content-type-options: nosniff", `etag: "1"`, "set-cookie: a=1", "vary: Cookie",
		"set-cookie: b=2", "date: Thu, 01 Jan 2026 00:00:00 GMT", "access-control-allow-origin: *", "location: /50%",
		"accept-ranges: bytes", "host: task", "keep-alive: timeout=500", "upgrade: h2", "trailer: x-never",
	}, commonFields...)
	trailerFields = []string{"x-sum: 1", "x-sum: 2", "x-a: late", "x-real-ip: 192.0.2.5", "remote-user: late", "x-b: "}
	ruleFields    = []string{
		"X-A: set", "X-A: ", "X_A: set", "Content-Type: ", "Content-Type: text/css", "User-Agent: ", "User-Agent: set",
		"Date: ", "X-Forwarded-Proto: https", "X-Forwarded-Host: set.test", "X-Forwarded-For: ", "Forwarded: for=set",
		"X-Real-IP: set", "Proxy-Authorization: set", "Accept-Encoding: ", "Cache-Control: public", "X_Real_IP: set",
	}
	targetParts = []string{
		"app", "/", "a", "%", "50%-off.pdf", "%2", "%2F", "%25", "%20", "%00", "?", "#", "..", ";x", "é", "\xff", "\\",
		"+", "=&", ":", "@", "{|}", "*",
	}
)

func drawOne[T any](t *rapid.T, label string, from ...T) T {
	return rapid.SampledFrom(from).Draw(t, label)
}

func drawSome(t *rapid.T, label string, from []string, most int) []string {
	return rapid.SliceOfNDistinct(rapid.SampledFrom(from), 0, most, rapid.ID).Draw(t, label)
}

// drawMessage completes a head with a body, and perhaps with some of the trailers.
func drawMessage(t *rapid.T, head, trailers []string) message {
	m := message{Head: head, IsStreamed: rapid.Bool().Draw(t, "streamed")}
	m.Body = strings.Repeat("<html>", drawOne(t, "size", 0, 1, 20, 1000, 7000))
	isRequest := m.get(":method") != ""
	if !m.IsStreamed {
		if m.Body != "" || !isRequest || rapid.Bool().Draw(t, "length") {
			m.Head = append(m.Head, fmt.Sprint("content-length: ", len(m.Body)))
		}
		return m
	}
	m.Trailers = drawSome(t, "trailers", trailers, 3)
	for _, line := range m.Trailers {
		if isRequest || rapid.Bool().Draw(t, "announced") {
			m.Head = append(m.Head, "trailer: "+nameIn(line))
		}
	}
	return m
}

func drawRequest(t *rapid.T) message {
	method := drawOne(t, "method", "GET", "POST", "OPTIONS", "HEAD", "PUT", "DELETE", "PROPFIND", "get", "G(T", "PATCH")
	target := drawOne(t, "path", "/app/", "/app", "/") + strings.Join(drawSome(t, "target", targetParts, 5), "")
	if strings.HasSuffix(target, "*") {
		target = "*"
	}
	head := []string{
		":method: " + method, ":scheme: http", ":path: " + target,
		":authority: " + drawOne(t, "host", "shop.test", "shop.test:80", "SHOP.test", "[::1]", "a/b", "shop.test."),
	}
	return drawMessage(t, append(head, drawSome(t, "request", requestFields, 12)...), trailerFields)
}

// drawResponses returns the informational responses to a request, and the final one.
func drawResponses(t *rapid.T, method string) (all []message) {
	drawHead := func(status string) []string {
		return append([]string{":status: " + status}, drawSome(t, "response", responseFields, 8)...)
	}
	for _, status := range drawSome(t, "informational", []string{"103", "100", "102"}, drawOne(t, "most", 0, 2)) {
		all = append(all, message{Head: drawHead(status)})
	}
	head := drawHead(drawOne(t, "status", "200", "404", "204", "304", "205", "206", "302", "421", "502", "999"))
	m := drawMessage(t, head, slices.Concat(trailerFields, []string{"content-type: late", "content-length: 1"}))
	if !m.allowsBody(method) {
		m = message{Head: m.Head}
	}
	return append(all, m)
}

// drawRule returns a route's options, or nil for a published port.
func drawRule(t *rapid.T) *api.Rule {
	drawChanges := func() map[string]string {
		set := map[string]string{}
		for _, line := range drawSome(t, "changes", ruleFields, 3) {
			name, value, _ := strings.Cut(line, ": ")
			set[name] = value
		}
		return set
	}
	r, minute := &api.Rule{Host: "shop.test", Path: "/"}, durationpb.New(time.Minute)
	has := func(option string) bool { return rapid.Bool().Draw(t, option) }
	switch rapid.IntRange(0, 30).Draw(t, "kind") {
	case 3, 4:
		return nil
	case 5:
		r.Redirect = "https://new.test"
	case 6:
		r.Allow = []string{"192.0.2.0/24"}
	case 7:
		r.Users = []string{"nobody:x"}
	case 8:
		r.Maintenance = &api.Maintenance{Message: "later"}
	case 9, 10:
		r.MaxBody = 100
	}
	r.Headers, r.RequestHeaders = drawChanges(), drawChanges()
	if has("path") {
		r.Path, r.StripPath = "/app", has("strip_path")
	}
	if has("compress") {
		r.Compress = &api.Compression{Encodings: []string{"gzip"}, MinSize: 10}
	}
	if has("cors") {
		r.Cors = &api.Cors{Origins: drawSome(t, "origins", []string{"https://app.test"}, 1)}
	}
	if has("forward_auth") {
		r.ForwardAuth = &api.ForwardAuth{
			Service: "s/auth", Path: "/", CopyHeaders: []string{"Remote-User"}, Timeout: minute,
		}
	}
	if has("sticky") {
		r.Sticky = &api.Sticky{}
	}
	if has("access_log and timeout") {
		r.AccessLog, r.Timeout = 100, minute
	}
	if has("error_pages") {
		page := &api.ErrorPage{Content: []byte("<html>sorry")}
		r.ErrorPages = map[string]*api.ErrorPage{"400": page, "413": page, "502": page, "503": page}
	}
	return r
}
