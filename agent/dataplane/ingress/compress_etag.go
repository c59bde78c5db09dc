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
// whether it was. cached is the value of If-None-Match.
func retagAsCached(response fieldSet, cached string) bool {
	own := response.Get("Etag")
	for tag := range strings.SplitSeq(cached, ",") {
		tag = strings.TrimSpace(tag)
		if isCompressedTag(tag, own) {
			response.Del("Etag")
			response.Add("Etag", tag)
			return true
		}
	}
	return false
}

// isCompressedTag reports whether a node has made a tag from the task's own.
func isCompressedTag(tag, own string) bool {
	quoted, isWeak := strings.CutPrefix(tag, "W/")
	if !isWeak {
		return false
	}
	if quoted == own {
		return true // earlier versions only made "v1" weak, and added no mark
	}
	start, isMarked := strings.CutSuffix(quoted, tagMark)
	return isMarked && start == strings.TrimSuffix(own, `"`)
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
