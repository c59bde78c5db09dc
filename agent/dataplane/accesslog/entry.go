// Package accesslog keeps a node's log of the requests that routes took: a line of JSON for each, in files of a bounded
// size.
package accesslog

import (
	"bytes"
	"encoding/json"
	"math"
	"strconv"
	"time"
	"unicode/utf8"
)

// Entry is what the log has of a request. The agent's DESIGN.md has the reasons for the names.
type Entry struct {
	Time      string  `json:"time"` // set by Log: when the response ended, RFC 3339 with milliseconds
	Service   string  `json:"service"`
	ClientIP  string  `json:"client_ip"`
	Scheme    string  `json:"scheme"` // http | https
	Method    string  `json:"method"`
	Host      string  `json:"host"`
	URI       string  `json:"uri"`      // the path with the query
	Protocol  string  `json:"protocol"` // HTTP/1.0 | HTTP/1.1 | HTTP/2
	Status    int     `json:"status"`
	Sent      int64   `json:"bytes_sent"`     // of the response's body
	Received  int64   `json:"bytes_received"` // of the request's body
	Duration  Seconds `json:"duration"`       // until the response ended
	FirstByte Seconds `json:"time_to_first_byte,omitzero"`
	Task      string  `json:"task,omitempty"` // that answered
	UserAgent string  `json:"user_agent,omitempty"`
	Referer   string  `json:"referer,omitempty"`
	RequestID string  `json:"request_id,omitempty"`
	Error     string  `json:"error,omitempty"` // why no task answered, or why the response isn't complete
}

// Seconds is a duration that is written as a number of seconds, to the microsecond.
type Seconds time.Duration

// MarshalJSON implements json.Marshaler.
func (s Seconds) MarshalJSON() ([]byte, error) {
	n := math.Round(time.Duration(s).Seconds()*1e6) / 1e6
	return strconv.AppendFloat(nil, n, 'f', -1, 64), nil
}

// now returns the time in the log's format.
func now() string { return time.Now().UTC().Format("2006-01-02T15:04:05.000Z07:00") }

// maxText is the maximum size in bytes of what a client or a task has sent. Longer texts are cut, and end with "…".
const maxText = 4 << 10

func cut(text string) string {
	if len(text) <= maxText {
		return text
	}
	end := maxText
	for end > maxText-utf8.UTFMax && !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end] + "…"
}

// appendTo appends the entry's line.
func (e Entry) appendTo(out *bytes.Buffer) {
	for _, text := range []*string{&e.Method, &e.Host, &e.URI, &e.UserAgent, &e.Referer, &e.RequestID, &e.Error} {
		*text = cut(*text)
	}
	encode(out, &e)
}

func encode(out *bytes.Buffer, v any) {
	to := json.NewEncoder(out)
	to.SetEscapeHTML(false) // URIs are full of "&"
	_ = to.Encode(v)        // text and finite numbers can always be encoded
}
