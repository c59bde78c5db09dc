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
	"orch/engine/membership/enginepool"
	"orch/engine/security/ca"
)

// knownEngines are the engines of a context. They follow those that the cluster names in its responses.
type knownEngines struct {
	context string // the context's name
	key     string // the context's key, by which save notices that another command has replaced the context

	mu  sync.Mutex
	all []*api.Peer
}

func (k *knownEngines) peers() []*api.Peer {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.all
}

func (k *knownEngines) addresses() (all []string) {
	for _, e := range k.peers() {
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

// learn takes over the engines from the header of a response.
func (k *knownEngines) learn(h http.Header) {
	var named []*api.Peer
	for _, value := range h.Values(api.EngineHeader) {
		words := strings.Fields(value)
		if len(words) != 3 {
			return // following only a part of the list would drop engines that still exist
		}
		named = append(named, &api.Peer{NodeId: words[0], Name: words[1], Address: words[2]})
	}
	// An engine of an older version names none, and one without a leader may have an outdated list.
	if len(named) > 0 && h.Get(api.StaleHeader) == "" {
		k.follow(named)
	}
}

// follow takes over the engines that the cluster has named, and saves them. A context that the user has given as a
// file or in a variable is never written.
func (k *knownEngines) follow(named []*api.Peer) {
	k.mu.Lock()
	defer k.mu.Unlock()
	next := nextEngines(k.all, named)
	if slices.EqualFunc(k.all, next, func(a, b *api.Peer) bool { return proto.Equal(a, b) }) {
		return
	}
	k.all = next
	if IsGivenContext(k.context) {
		return
	}
	if err := k.save(); err != nil {
		fmt.Fprintf(notice.out, "orch: warning: the cluster's engines have changed: %v\n", err)
	}
}

// nextEngines returns the engines of a context once the cluster has named them. Each also keeps the first address that
// the context had for it: this machine may only reach it there, as through a forwarded port.
func nextEngines(known, named []*api.Peer) []*api.Peer {
	next := slices.Clone(named)
	for _, id := range engineIDs(named) {
		if old := oldestUnnamedAddress(id, known, named); old != nil {
			next = append(next, old)
		}
	}
	return next
}

// oldestUnnamedAddress returns the oldest known address of an engine that the cluster doesn't name, or nil.
func oldestUnnamedAddress(id string, known, named []*api.Peer) *api.Peer {
	// nextEngines puts the address that it keeps after the named ones, so the oldest comes last.
	for _, old := range slices.Backward(known) {
		isSame := func(e *api.Peer) bool { return e.NodeId == id && e.Address == old.Address }
		if old.NodeId == id && !slices.ContainsFunc(named, isSame) {
			return old
		}
	}
	return nil
}

// engineIDs returns the node id of each engine once, though it may have several addresses.
func engineIDs(engines []*api.Peer) (ids []string) {
	for _, e := range engines {
		if !slices.Contains(ids, e.NodeId) {
			ids = append(ids, e.NodeId)
		}
	}
	return ids
}

// UpdateEngines gives a saved context the engines of its cluster, as it may reach none that could name them. It does
// nothing, and returns false, if the context knows none of them, as it then belongs to another cluster or to a fork.
func UpdateEngines(name string, engines []*api.Peer) bool {
	c, err := ReadContext(name)
	if err != nil {
		return false
	}
	creds, _ := c.ParseCredentials() // a context that uses ssh, or is corrupt, knows no engine
	ids := engineIDs(creds.Engines)
	if !slices.ContainsFunc(engines, func(e *api.Peer) bool { return slices.Contains(ids, e.NodeId) }) {
		return false
	}
	known := &knownEngines{context: name, key: c.Key, all: creds.Engines}
	known.follow(engines)
	return true
}

// save writes the engines to the context's file; k.mu is held.
func (k *knownEngines) save() error {
	c, err := ReadContext(k.context)
	if err != nil {
		return err
	}
	if c.Key != k.key {
		return nil // another command has replaced the context, which may be for another cluster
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
	if info, err := c.ParseLogin(); err == nil { // a context from a login has a second list, for logging in again
		info.Engines = k.all
		if c.Login, err = format.Marshal(info); err != nil {
			return err
		}
	}
	return WriteContext(k.context, c)
}

// Unreached tries each engine of a saved context. It returns the names of those that this machine can't connect to, and
// how many engines there are. An engine that refuses the context's key is reached.
func Unreached(ctx context.Context, name string) (names []string, total int) {
	c, err := ReadContext(name)
	if err != nil {
		return nil, 0
	}
	creds, _ := c.ParseCredentials() // a context that uses ssh has no engines to try
	wallet, err := ca.NewWallet(ca.Credentials{Roots: creds.Roots, Bridges: creds.Bridges})
	if err != nil {
		return nil, 0
	}
	ids := engineIDs(creds.Engines)
	names = make([]string, len(ids)) // one for each goroutine, which leaves it empty if it reaches its engine
	var work sync.WaitGroup
	for i, id := range ids {
		engine := &knownEngines{} // with all addresses of this one
		for _, e := range creds.Engines {
			if e.NodeId == id {
				engine.all = append(engine.all, e)
			}
		}
		work.Go(func() {
			if enginepool.Try(ctx, engine.addresses, wallet.Client(ca.ProtoHTTP)) != nil {
				names[i] = engine.all[0].Name
			}
		})
	}
	work.Wait()
	return slices.DeleteFunc(names, func(name string) bool { return name == "" }), len(ids)
}
