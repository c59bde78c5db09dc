package store

import (
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// dialTimeout is the time limit for connecting. A host that is cut off doesn't answer at all, and
	// once it is back, the next attempt must not wait for the previous one.
	dialTimeout = time.Second
	// maxPool is the number of connections to each engine: for heartbeats, entries and votes.
	maxPool = 3
)

// transport is raft's network transport with these additions:
//   - It can make the local raft start an election (stand).
//   - It answers heartbeats and probes of the disk without raft (SetHeartbeatHandler, receive).
//   - It records which engines answer, and how much of the log they have (noteResponse).
//   - It resumes replication as soon as an engine is back (awaitPeer).
//   - It reaches an engine that has moved at the address that its own requests name (noteAddress).
//   - It retries votes on connections that died while idle (retry).
//   - It sends less while the leader is idle (pacer), and no entries or heartbeats after a resignation.
type transport struct {
	*raft.NetworkTransport
	address     raft.ServerAddress
	hasResigned atomic.Bool // set by Store.watchLeadership
	lastLeader  lastLeader
	pace        *pacer
	rpcs        chan raft.RPC // has room for one, so that a busy main loop finds a heartbeat afterward
	end         chan struct{} // closed by Close
	once        sync.Once
	receiving   sync.WaitGroup

	raft atomic.Pointer[raft.Raft] // nil: not yet

	mu    sync.Mutex
	peers map[raft.ServerID]*peer
}

func newTransport(t *raft.NetworkTransport, address string, p *pacer, disk *retryLog) *transport {
	tr := &transport{
		NetworkTransport: t, address: raft.ServerAddress(address), pace: p,
		rpcs: make(chan raft.RPC, 1), end: make(chan struct{}), peers: map[raft.ServerID]*peer{},
	}
	if address == "" {
		tr.address = t.LocalAddr()
	}
	tr.receiving.Go(func() { tr.receive(disk) })
	return tr
}

// receive passes the requests of other engines to raft, until the transport is closed.
func (t *transport) receive(disk *retryLog) {
	for {
		select {
		case rpc := <-t.NetworkTransport.Consumer():
			if isProbe(rpc) {
				t.receiving.Go(func() { disk.answerProbe(rpc) }) // it may wait for the disk
				continue
			}
			t.noteAddress(rpc)
			t.lastLeader.note(rpc)
			t.deliver(rpc)
		case <-t.end:
			return
		}
	}
}

// deliver passes a request to the local raft.
func (t *transport) deliver(rpc raft.RPC) {
	select {
	case t.rpcs <- rpc:
	case <-t.end:
	}
}

// stand makes the local raft a candidate, as a leader does when it hands over: a lone voter needs no
// election timeout. (Shorter timers would have the same effect, but raft can't lengthen the leader's
// lease again when a second voter joins.)
func (t *transport) stand(id raft.ServerID) {
	answer := make(chan raft.RPCResponse, 1)
	t.deliver(raft.RPC{RespChan: answer, Command: t.standRequest(id)})
	select {
	case <-answer:
	case <-t.end:
	}
}

// standRequest returns the request that makes its receiver a candidate.
func (t *transport) standRequest(from raft.ServerID) *raft.TimeoutNowRequest {
	return &raft.TimeoutNowRequest{RPCHeader: t.header(from)}
}

// header returns the header for a request that doesn't come from raft.
func (t *transport) header(from raft.ServerID) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(from), Addr: []byte(t.address)}
}

// The methods below implement raft.Transport.

func (t *transport) Consumer() <-chan raft.RPC { return t.rpcs }

// SetHeartbeatHandler ignores raft's handler, which changes the term and the role beside the main loop
// (hashicorp/raft#695). Heartbeats go to the main loop like other requests. As that may be waiting for the disk, those
// of the current term are answered here.
func (t *transport) SetHeartbeatHandler(func(raft.RPC)) {
	t.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		t.lastLeader.note(rpc)
		req := rpc.Command.(*raft.AppendEntriesRequest)
		if r := t.raft.Load(); r == nil || req.Term != r.CurrentTerm() {
			t.deliver(rpc) // only the main loop may adopt a newer term, or reject an older one
			return
		}
		rpc.Respond(&raft.AppendEntriesResponse{Term: req.Term, Success: true}, nil)
		// The main loop still has to see it, or it would start an election. Its response is discarded.
		select {
		case t.rpcs <- raft.RPC{Command: req, RespChan: make(chan raft.RPCResponse, 1)}:
		default: // another request is waiting already
		}
	})
}

func (t *transport) LocalAddr() raft.ServerAddress { return t.address }

func (t *transport) Close() error {
	t.once.Do(func() { close(t.end) })
	t.pace.hurry() // releases the requests that the pacer holds
	err := t.NetworkTransport.Close()
	t.receiving.Wait()
	return err
}

// AppendEntries sends heartbeats immediately, but entries only once the engine answers heartbeats.
// Otherwise raft would back off for up to 10 s, and an engine that is back would miss the log for as
// long.
func (t *transport) AppendEntries(
	id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	t.pace.await(id, req)
	if t.hasResigned.Load() { // it may have resigned during that wait
		return errResigned
	}
	if !isHeartbeat(req) {
		if err := t.awaitPeer(id, req.Term); err != nil {
			return err
		}
	}
	err := appendInBatches(req, resp, func(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
		return t.NetworkTransport.AppendEntries(id, t.currentAddress(id, to), req, resp)
	})
	if err != nil {
		t.noteAway(id, req.Term)
		return err
	}
	t.noteResponse(id, req, resp)
	return nil
}

// isHeartbeat reports whether a request is a heartbeat, by the same test as raft's transports.
func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	namesPreviousEntry := req.PrevLogEntry != 0 || req.PrevLogTerm != 0
	return !namesPreviousEntry && len(req.Entries) == 0 && req.LeaderCommitIndex == 0
}

var (
	errAway     = errors.New("the engine does not answer")
	errResigned = errors.New("this engine has resigned: its disk takes no writes")
)

func (t *transport) InstallSnapshot(
	id raft.ServerID, to raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse,
	data io.Reader,
) error {
	return t.NetworkTransport.InstallSnapshot(id, t.currentAddress(id, to), req, resp, data)
}

func (t *transport) RequestVote(
	id raft.ServerID, to raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	return retry(func() error { return t.NetworkTransport.RequestVote(id, t.currentAddress(id, to), req, resp) })
}

func (t *transport) RequestPreVote(
	id raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	return retry(func() error { return t.NetworkTransport.RequestPreVote(id, t.currentAddress(id, to), req, resp) })
}

func (t *transport) TimeoutNow(
	id raft.ServerID, to raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse,
) error {
	return retry(func() error { return t.NetworkTransport.TimeoutNow(id, t.currentAddress(id, to), req, resp) })
}

// retry repeats a request that failed on a pooled connection, which the other engine may have closed long
// ago, for example by restarting. Raft itself would count the vote as refused and wait for the next
// election. It doesn't repeat requests that failed to dial or timed out.
func retry(do func() error) error {
	for range maxPool {
		err := do()
		if err == nil || errors.Is(err, errDial) || isTimeout(err) {
			return err
		}
	}
	return do() // the pool is used up, so this dials
}

func isTimeout(err error) bool {
	netErr, ok := errors.AsType[net.Error](err)
	return ok && netErr.Timeout()
}
