package ingress

import (
	"bytes"
	"net/http"
	"strings"
)

// A strong entity tag promises the same bytes (RFC 9110, section 8.8.1), so "v1" becomes W/"v1-orch" in a compressed
// response. No weak tag satisfies If-Match, so tasks get "v1" back. The mark tells these tags from a task's own weak
// ones, which some APIs expect in If-Match as they are.
const tagMark = `-orch"`

// retag changes the entity tag of a response that is compressed. One without quotes is invalid, and stays as it is.
func retag(response fieldSet) {
	if open, isQuoted := strings.CutSuffix(response.Get("Etag"), `"`); isQuoted && !strings.HasPrefix(open, "W/") {
		response.Del("Etag")
		response.Add("Etag", "W/"+open+tagMark)
	}
}

// retagAsCached gives a response with status 304 the tag of the client's copy, if that was compressed, and reports
// whether it was. Copies from earlier versions have no mark.
func retagAsCached(response fieldSet, cached string) bool {
	own := response.Get("Etag")
	for tag := range strings.SplitSeq(cached, ",") {
		tag = strings.TrimSpace(tag)
		rest, isWeak := strings.CutPrefix(tag, "W/")
		end, isSame := strings.CutPrefix(rest, strings.TrimSuffix(own, `"`))
		isMarked, isUnmarked := end == tagMark, rest == own
		isCompressedCopy := isWeak && (isMarked || isUnmarked)
		if isSame && isCompressedCopy {
			response.Del("Etag")
			response.Add("Etag", tag)
			return true
		}
	}
	return false
}

// restoreTags undoes retag in the conditions of a request, including WebDAV's If (RFC 4918, section 10.4). If-Range
// keeps the mark, as the task's bytes can't continue a compressed body.
func restoreTags(request fieldSet) {
	for _, name := range [...]string{"If-Match", "If-None-Match", "If"} {
		switch h := request.(type) {
		case *headers:
			for i, l := range h.lines {
				if hasName(l, name) {
					h.lines[i] = unmarked(l)
				}
			}
		case http.Header:
			for i, value := range h[name] {
				if strings.Contains(value, tagMark) {
					h[name][i] = string(unmarked([]byte(value)))
				}
			}
		}
	}
}

// unmarked restores the marked tags in a text, which it overwrites. Some clients remove the "W/" themselves.
func unmarked(text []byte) []byte {
	out := text[:0]
	for {
		before, after, isMarked := bytes.Cut(text, []byte(tagMark))
		start := bytes.LastIndexByte(before, '"')
		if !isMarked || start < 0 {
			return append(out, text...)
		}
		out = append(out, bytes.TrimSuffix(before[:start], []byte("W/"))...)
		out = append(out, before[start:]...)
		out = append(out, '"')
		text = after
	}
}
