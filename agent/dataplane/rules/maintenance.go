package rules

import (
	"cmp"
	"encoding/json"
	"html"
	"net/http"
	"strings"

	"orch/engine/api"
)

// maintenance answers the requests for a host name that an operator has taken out of service.
type maintenance struct {
	allow  Networks
	answer *Answer
}

// messagePlace is replaced by the operator's message in the page for maintenance.
const messagePlace = "{{message}}"

// newMaintenance returns the maintenance of a rule, or nil if it has none.
func newMaintenance(r *api.Rule) *maintenance {
	m := r.Maintenance
	if m == nil {
		return nil
	}
	a := &Answer{
		Status: http.StatusServiceUnavailable, Text: "this site is down for maintenance",
		Fields: []string{"Retry-After: 60", "Cache-Control: no-store"},
	}
	if p := r.ErrorPages["maintenance"]; p != nil {
		message := escapeForPage(cmp.Or(m.Message, a.Text), p.ContentType)
		a.Body = []byte(strings.ReplaceAll(string(p.Content), messagePlace, message))
		a.ContentType = p.ContentType
	} else if m.Message != "" {
		a.Body = []byte(m.Message + "\n")
		a.ContentType = PlainText
	}
	return &maintenance{allow: ParseNetworks(m.Allow), answer: a}
}

// escapeForPage returns a text as it is written in a page of a content type.
func escapeForPage(text, contentType string) string {
	switch {
	case strings.HasPrefix(contentType, "text/html"):
		return html.EscapeString(text)
	case strings.HasPrefix(contentType, "application/json"):
		quoted, _ := json.Marshal(text) // strings can't fail
		return string(quoted[1 : len(quoted)-1])
	}
	return text
}

// stops reports whether a client gets the answer. The maintenance may be nil.
func (m *maintenance) stops(client string) bool { return m != nil && !m.allow.Contain(client) }
