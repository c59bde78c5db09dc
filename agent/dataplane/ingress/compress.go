package ingress

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"orch/engine/api"
)

// This file decides, for HTTP/1 and HTTP/2 alike, which responses are compressed, and changes their header fields.

// negotiation is what a request to a route with compression accepts.
type negotiation struct {
	*api.Compression
	accepted []string // encodings, the best one first
	cached   string   // the value of If-None-Match
}

// negotiate reads a request as the client has sent it, and restores its entity tags. possible is false if its response
// can't be compressed anyway.
func negotiate(c *api.Compression, request fieldSet, possible bool) *negotiation {
	n := &negotiation{Compression: c, cached: joined(request, "If-None-Match")}
	restoreTags(request)
	if possible && !hasElement(request, "Cache-Control", "no-transform") {
		n.accepted = acceptedEncodings(c.Encodings, joined(request, "Accept-Encoding"))
	}
	return n
}

// acceptedEncodings returns those of the offered encodings that a value of Accept-Encoding likes at least as much as
// none, the best one first (RFC 9110, section 12.5.3).
func acceptedEncodings(offered []string, accept string) []string {
	weights := map[string]float64{}
	for element := range strings.SplitSeq(strings.ToLower(accept), ",") {
		name, weight := cutWeight(element)
		switch name {
		case "x-gzip": // RFC 9110, section 8.4.1.3
			weights["gzip"] = weight
		case "gzip", "zstd", "identity", "*":
			weights[name] = weight
		}
	}
	thousandths := func(name string) int { // weights have three decimals at most
		weight, listed := weights[name]
		if !listed {
			weight = weights["*"]
		}
		return int(weight * 1000)
	}
	least := max(1, thousandths("identity")) // a weight of 0 forbids an encoding
	all := slices.DeleteFunc(slices.Clone(offered), func(e string) bool {
		isUnknown := idleEncoders[e] == nil // a later release may offer more
		return isUnknown || thousandths(e) < least
	})
	slices.SortStableFunc(all, func(a, b string) int { return thousandths(b) - thousandths(a) })
	return all
}

// cutWeight splits an element such as "gzip;q=0.5". A missing weight is 1, and an invalid one is 0.
func cutWeight(element string) (name string, weight float64) {
	name, parameter, hasWeight := strings.Cut(element, ";")
	name = strings.TrimSpace(name)
	if !hasWeight {
		return name, 1
	}
	weight, _ = strconv.ParseFloat(strings.TrimPrefix(strings.TrimSpace(parameter), "q="), 64)
	if 0 <= weight && weight <= 1 {
		return name, weight
	}
	return name, 0
}

// usualTypes are compressed unless a route lists its own, as are those that end in +json or +xml.
var usualTypes = []string{
	"text/*", "application/json", "application/javascript", "application/x-javascript", "application/xml",
	"application/wasm", "application/yaml", "application/vnd.ms-fontobject", "font/ttf", "font/otf",
	"image/x-icon", "image/vnd.microsoft.icon",
}

// hasType reports whether the route compresses responses with this value of Content-Type.
func (n *negotiation) hasType(value string) bool {
	media, _, _ := strings.Cut(value, ";")
	media = strings.ToLower(strings.TrimSpace(media))
	if media == "text/event-stream" || media == "multipart/x-mixed-replace" ||
		strings.HasPrefix(media, "application/grpc") {
		return false // these are streams, whose parts must not wait in an encoder
	}
	types := n.Types
	if len(types) == 0 {
		if strings.HasSuffix(media, "+json") || strings.HasSuffix(media, "+xml") {
			return true
		}
		types = usualTypes
	}
	return slices.ContainsFunc(types, func(t string) bool {
		if prefix, isWildcard := strings.CutSuffix(t, "*"); isWildcard {
			return strings.HasPrefix(media, prefix)
		}
		return media == t
	})
}

// untouchable are fields that describe the bytes of a body as the task sends them, or announce trailers that may.
var untouchable = []string{"Content-Encoding", "Content-Digest", "Repr-Digest", "Digest", "Content-Md5", "Trailer"}

// isCompressible reports whether some client would get a response with these fields compressed.
func (n *negotiation) isCompressible(response fieldSet) bool {
	if !n.hasType(joined(response, "Content-Type")) || hasElement(response, "Cache-Control", "no-transform") ||
		hasElement(response, "X-Accel-Buffering", "no") { // how applications tell nginx that a response is a stream
		return false
	}
	return !slices.ContainsFunc(untouchable, func(name string) bool { return len(response.Values(name)) > 0 })
}

// apply changes the fields of a final response. It returns the encoder for its body, which must be released, or nil if
// that stays as it is.
func (n *negotiation) apply(status int, response fieldSet) *encoder {
	if status == http.StatusNotModified {
		// A cache updates its copy with these fields, so they must be those that it got (RFC 9110, section 15.4.5).
		compressed := retagAsCached(response, n.cached)
		// The task's own Vary would replace the stored one, and Accept-Encoding would be lost.
		if compressed || len(response.Values("Vary")) > 0 {
			vary(response)
		}
		return nil
	}
	hasBody := status >= http.StatusOK && status != http.StatusNoContent && status != http.StatusResetContent
	if !hasBody || !n.isCompressible(response) {
		return nil
	}
	if status == http.StatusPartialContent {
		vary(response) // the whole body may be compressed, but a range refers to the task's own bytes
		return nil
	}
	length, err := strconv.ParseInt(joined(response, "Content-Length"), 10, 64)
	if err == nil && length < max(1, n.MinSize) {
		return nil
	}
	vary(response) // even if this client accepts no encoding, as others do
	e := takeEncoder(n.accepted)
	if e != nil {
		response.Del("Content-Length")
		response.Del("Accept-Ranges")
		response.Add("Content-Encoding", e.encoding)
		retag(response)
	}
	return e
}

// vary tells caches that a response depends on Accept-Encoding.
func vary(response fieldSet) {
	if !hasElement(response, "Vary", "Accept-Encoding") && !hasElement(response, "Vary", "*") {
		response.Add("Vary", "Accept-Encoding")
	}
}
