package clients

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// knownEngines are the engines of a context. They follow those that the cluster names in its responses.
type knownEngines struct {
	context string // name
	key     string // of the context, which another command may replace meanwhile

	mu  sync.Mutex
	all []*api.Peer
}

func (k *knownEngines) addresses() (all []string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, e := range k.all {
		all = append(all, e.Address)
	}
	return all
}

func (k *knownEngines) interceptor() connect.UnaryInterceptorFunc {
	return func(next connect.UnaryFunc) connect.UnaryFunc {
		return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
			response, err := next(ctx, r)
			if err == nil {
				k.learn(response.Header())
			}
			return response, err
		}
	}
}

// learn takes over the engines from the header of a response, and saves them unless the context is only given.
func (k *knownEngines) learn(h http.Header) {
	k.mu.Lock()
	defer k.mu.Unlock()
	next := nextEngines(k.all, h)
	if slices.EqualFunc(k.all, next, func(a, b *api.Peer) bool { return proto.Equal(a, b) }) {
		return
	}
	if k.all = next; IsGivenContext(k.context) {
		return
	}
	if err := k.save(); err != nil {
		fmt.Fprintf(notice.out, "orch: warning: the cluster's engines have changed: %v\n", err)
	}
}

// nextEngines returns the engines of a context after a response. Each also keeps the first address that the context
// had for it: this machine may only reach it there, as through a forwarded port.
func nextEngines(known []*api.Peer, h http.Header) (next []*api.Peer) {
	var first []*api.Peer
	for _, value := range h.Values(api.EngineHeader) {
		words := strings.Fields(value)
		if len(words) != 3 {
			return known
		}
		e := &api.Peer{NodeId: words[0], Name: words[1], Address: words[2]}
		next = append(next, e)
		for _, old := range slices.Backward(known) {
			if old.NodeId == e.NodeId && old.Address != e.Address {
				first = append(first, old)
				break
			}
		}
	}
	if len(next) == 0 || h.Get(api.StaleHeader) != "" { // the engine is of an older version, or may be behind
		return known
	}
	return append(next, first...)
}

// save writes the engines to the context's file; k.mu is held.
func (k *knownEngines) save() error {
	c, err := ReadContext(k.context)
	if err != nil || c.Key != k.key {
		return err
	}
	creds, err := c.ParseCredentials()
	if err != nil {
		return err
	}
	format := protojson.MarshalOptions{UseProtoNames: true}
	creds.Engines = k.all
	if c.Credentials, err = format.Marshal(creds); err != nil {
		return err
	}
	if info, err := c.ParseLogin(); err == nil {
		info.Engines = k.all
		if c.Login, err = format.Marshal(info); err != nil {
			return err
		}
	}
	return WriteContext(k.context, c)
}
