package rules

import (
	"strconv"

	"orch/engine/api"
)

// PlainText is the content type of the responses that nodes make without an error page.
const PlainText = "text/plain; charset=utf-8"

// Page returns the error page for a response that the node makes itself, or nil.
func (r *Rule) Page(status int) *api.ErrorPage {
	page := r.ErrorPages[strconv.Itoa(status)]
	if page == nil && status/100 == 5 {
		return r.ErrorPages["5xx"]
	}
	return page
}
