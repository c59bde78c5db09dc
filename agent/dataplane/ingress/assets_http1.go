package ingress

import (
	"context"
	"time"

	"orch/engine/api"
)

// assetField tells http1 that the translator's request is for an asset, and from which client. Tasks don't get it.
const assetField = "X-Orch-Asset-Client"

// takeAssetField returns the part in the search that the HTTP/2 side has given the translator's request.
func (q *request) takeAssetField() assetRequest {
	client := q.Get(assetField)
	if client == "" {
		return assetRequest{}
	}
	q.Del(assetField)
	return assetRequest{stage: firstAttempt, client: client}
}

// searchAsset chooses the response to a request whose target lacks the asset, and puts its head into x.out.
func (x *exchange) searchAsset(ctx context.Context, lacking *api.Target) (*api.Target, error) {
	target, err := x.backend.searchAsset(ctx, x, &x.asset, lacking, &x.account)
	if err != nil {
		return nil, err
	}
	// The head is still in the connection's buffer, and has been parsed before, so this neither waits nor fails.
	_ = x.readResponseHeads(x.upstream)
	return target, nil
}

// withheldHTTP1 is a response whose head is still in its connection's buffer.
type withheldHTTP1 struct {
	x                *exchange
	upstream         *upstream
	keepAliveTimeout time.Duration
	isReusable       bool // the connection can take another request once its buffer is emptied
}

// setAside implements searchAttempt.
func (x *exchange) setAside() withheldResponse {
	u, r := x.upstream, &x.response
	isClosed := x.watch.end() != nil
	buffered, _ := u.in.Peek(u.in.Buffered())
	// Waiting for the rest of a body would delay the client for nothing, so such a connection is closed instead.
	hasWholeBody := r.body.ends == byLength && int64(len(buffered)-headSize(buffered, 0)) == r.body.length
	return &withheldHTTP1{
		x: x, upstream: u, keepAliveTimeout: r.keepAliveTimeout, isReusable: hasWholeBody && !r.closesConn && !isClosed,
	}
}

func (w *withheldHTTP1) restore() {
	w.x.upstream = w.upstream
	w.x.watch.begin(w.upstream)
}

func (w *withheldHTTP1) discard() {
	u := w.upstream
	if !w.isReusable {
		u.Close()
		return
	}
	_, _ = u.in.Discard(u.in.Buffered())
	w.x.pool.put(u, w.keepAliveTimeout)
}
