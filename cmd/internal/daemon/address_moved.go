package daemon

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"
	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"orch/agent/dataplane/relay"
	"orch/engine/api"
	"orch/engine/membership/datadir"
	"orch/engine/security/ca"
	"orch/internal/wake"
)

const (
	// tellInterval is how often an engine that has moved calls the nodes that may not know that.
	tellInterval = 3 * time.Second
	// callTimeout is how long another host has to answer.
	callTimeout = 3 * time.Second
	// maxCalls limits the concurrent calls.
	maxCalls = 64
)

// tellNodes tells other nodes the address of this host's engine, if that has ever changed: each node once, and again
// while it is down. Nodes learn addresses from the leader, but they can't find a leader that was the only engine.
func (d *Daemon) tellNodes(ctx context.Context) error {
	if d.isStandalone() {
		return nil
	}
	var told sync.Map // the address that a node knows, by its id
	for wake.Sleep(ctx, wake.Aligned(tellInterval)) {
		e := d.currentEngine()
		if s, _ := d.address(); e == nil || !s.Moved {
			continue
		}
		var calls errgroup.Group
		calls.SetLimit(maxCalls)
		for _, n := range e.View().Nodes() {
			known, _ := told.Load(n.Id)
			// The call goes to the node's relay, which can't be dialed if the node is behind NAT.
			isReachable := n.Facts.GetRelay() != "" && n.Facts.GetPlane().GetBehind() == ""
			if n.Id == d.folder.ID || !isReachable {
				continue
			}
			if known == e.Address() && n.Status == api.NodeUp {
				continue
			}
			calls.Go(func() error {
				ctx, cancel := context.WithTimeout(ctx, callTimeout)
				defer cancel()
				if relay.TellAddress(ctx, n.Facts.Relay, d.wallet.PeerClient(n.Id), e.Address()) == nil {
					told.Store(n.Id, e.Address())
				}
				return nil
			})
		}
		_ = calls.Wait() // a node that can't be reached is called again
	}
	return ctx.Err()
}

// engineMoved takes the address that a node has told as its own. It is ignored unless that node is an engine.
func (d *Daemon) engineMoved(node, address string) {
	m := proto.CloneOf(d.folder.Membership())
	i := slices.IndexFunc(m.GetEngines(), func(p *api.Peer) bool { return p.NodeId == node })
	if i < 0 || m.Engines[i].Address == address {
		return
	}
	d.log.Info("an engine has a new address", "node", m.Engines[i].Name, "address", address)
	m.Engines[i].Address = address
	if err := d.folder.SetEngines(m.Engines); err != nil {
		d.log.Error("cannot save an engine's new address", "error", err)
	}
}

func (h host) Advertise(
	_ context.Context, r *connect.Request[api.AdvertiseRequest],
) (*connect.Response[api.AdvertiseResponse], error) {
	address, err := Advertise(h.d.folder, r.Msg.Host)
	if err != nil {
		return nil, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	h.d.checkAddress()
	return connect.NewResponse(&api.AdvertiseResponse{Address: address}), nil
}

func (h host) Reconnect(
	ctx context.Context, r *connect.Request[api.ReconnectRequest],
) (*connect.Response[api.ReconnectResponse], error) {
	if err := Reconnect(ctx, h.d.folder, r.Msg.Address); err != nil {
		return nil, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	return connect.NewResponse(&api.ReconnectResponse{}), nil
}

// Reconnect saves the address of an engine in a host's membership, if one of its cluster answers there.
func Reconnect(ctx context.Context, f *datadir.Folder, address string) error {
	if f.Membership() == nil {
		return errors.New("this host is in no cluster")
	}
	if _, err := f.Keys(); err != nil {
		return err
	}
	wallet, err := ca.NewWallet(f.Credentials())
	if err != nil {
		return fmt.Errorf("cannot use this host's certificate: %w", err)
	}
	dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: callTimeout}, Config: wallet.Client(ca.ProtoHTTP)}
	c, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return fmt.Errorf("no engine of this cluster answers at %s: %w", address, err)
	}
	defer c.Close()
	state := c.(*tls.Conn).ConnectionState()
	engine := &api.Peer{NodeId: wallet.Peer(&state), Address: address}
	all := []*api.Peer{engine}
	for _, p := range f.Membership().Engines {
		if p.NodeId == engine.NodeId {
			engine.Name = p.Name
		} else {
			all = append(all, p)
		}
	}
	return f.SetEngines(all)
}
