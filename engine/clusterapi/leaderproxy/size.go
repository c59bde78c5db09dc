package leaderproxy

import (
	"errors"
	"io"
	"net/http"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api/apiconnect"
	"orch/engine/security/ca"
	"orch/internal/sizelimit"
)

// Maximum sizes of requests, in bytes.
const (
	maxRequest       = 16 << 20
	maxBundleRequest = 256 << 20 // has room for the largest bundle, its params and secrets, in JSON
)

var defaultLimit = sizelimit.Limit{Max: maxRequest, Hint: "send less at a time"}

func requestLimit(procedure string) sizelimit.Limit {
	if procedure == apiconnect.ClusterServicePlanProcedure || procedure == apiconnect.ClusterServiceApplyProcedure {
		return sizelimit.Limit{Max: maxBundleRequest, Hint: "move large files into volumes or images"}
	}
	return defaultLimit
}

// LimitMessages is the option for handlers that limits each message, also of a stream and after it is decompressed.
func LimitMessages() connect.HandlerOption {
	return connect.WithConditionalHandlerOptions(func(s connect.Spec) []connect.HandlerOption {
		return []connect.HandlerOption{connect.WithReadMaxBytes(int(requestLimit(s.Procedure).Max))}
	})
}

// unverifiedBodyTimeout is how long a caller without a valid certificate may take to send a body, which is read before
// its access is checked.
const unverifiedBodyTimeout = time.Minute

// limitBody makes the body of r fail once it exceeds its limits, and returns an error if its header says that it will.
func limitBody(w http.ResponseWriter, r *http.Request) error {
	if !ca.From(r.Context()).Verified {
		// This only fails for a closed connection, or a body that is in memory already.
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(unverifiedBodyTimeout))
	}
	limit := requestLimit(r.URL.Path)
	if ca.From(r.Context()).Role == "" { // without a certificate, nobody may send a bundle
		limit = defaultLimit
	}
	if r.ContentLength > limit.Max {
		return tooLarge(&sizelimit.Error{Limit: limit, Name: "the request", Size: r.ContentLength})
	}
	r.Body = body{limit.Reader("the request", r.Body), r.Body}
	return nil
}

func tooLarge(err error) error { return connect.NewError(connect.CodeResourceExhausted, err) }

// body is the limited body of a request.
type body struct {
	limited io.Reader
	io.Closer
}

// Read implements io.Reader. Handlers pass the code of its error on to the client.
func (b body) Read(p []byte) (int, error) {
	n, err := b.limited.Read(p)
	if _, ok := errors.AsType[*sizelimit.Error](err); ok {
		err = tooLarge(err)
	}
	return n, err
}
