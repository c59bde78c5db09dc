package ingress

import (
	"context"
	"net/http"
)

// withheldHTTP2 is a response whose body hasn't been read.
type withheldHTTP2 struct {
	call     *call
	response *http.Response
	cancel   context.CancelFunc
}

// setAside implements searchAttempt.
func (c *call) setAside() withheldResponse {
	return &withheldHTTP2{call: c, response: c.response, cancel: c.cancel}
}

func (w *withheldHTTP2) restore() { w.call.response, w.call.cancel = w.response, w.cancel }

func (w *withheldHTTP2) discard() {
	w.cancel()
	w.response.Body.Close()
}

// setAssetField passes a request's part in the search on to the translator, whatever the client has sent in that field.
func (a assetRequest) setAssetField(h http.Header) {
	delete(h, assetField)
	if a.stage != notSearching {
		h.Set(assetField, a.client)
	}
}
