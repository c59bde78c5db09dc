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
	// dialWithin is the time limit for connecting. A host that is cut off doesn't answer at all, and
	// once it is back, the next attempt must not wait for the previous one.
	dialWithin = time.Second
	// maxPool is the number of connections to each engine: for heartbeats, entries and votes.
	maxPool = 3
)

// transport is raft's network transport with six additions: it can make the local raft start an
// election, it retries votes on connections that died while idle, it records which engines answer, it
// resumes replication as soon as an engine is back, it reaches an engine that has moved at the
// address that the engine's own requests name, and it sends less while the leader is idle.
type transport struct {
	*raft.NetworkTransport
	address raft.ServerAddress
	resign  *resignation
	pace    *pacer
	rpcs    chan raft.RPC // has room for one, so that a busy main loop finds a heartbeat afterward
	end     chan struct{}
	once    sync.Once
	passing sync.WaitGroup

	raft atomic.Pointer[raft.Raft] // nil: not yet

	mu    sync.Mutex
	heard map[raft.ServerID]time.Time // time of the last answer to a heartbeat or an entry
	away  map[raft.ServerID]uint64    // leader's term, if the last request had no answer
	moved map[raft.ServerID]move
	ends  map[raft.ServerID]position // up to which the engine has confirmed this leader's log
}

// position is an index in the log of a term's leader.
type position struct{ term, index uint64 }

// move is an engine's new address that is not in raft's configuration yet. The leader that would write
// it there may only be electable once the engine is reachable.
type move struct{ from, to raft.ServerAddress }

func newTransport(t *raft.NetworkTransport, address string, r *resignation, p *pacer, disk *retryLog) *transport {
	tr := &transport{
		NetworkTransport: t, address: raft.ServerAddress(address), resign: r, pace: p,
		rpcs: make(chan raft.RPC, 1), end: make(chan struct{}), heard: map[raft.ServerID]time.Time{},
		away: map[raft.ServerID]uint64{}, moved: map[raft.ServerID]move{}, ends: map[raft.ServerID]position{},
	}
	if address == "" {
		tr.address = t.LocalAddr()
	}
	tr.passing.Go(func() {
		for {
			select {
			case rpc := <-t.Consumer():
				if q, ok := rpc.Command.(*raft.RequestPreVoteRequest); ok && q.Term == 0 { // see Store.canWrite
					tr.passing.Go(func() { disk.answerProbe(rpc) })
					continue
				}
				tr.noteAddress(rpc)
				tr.resign.noteLeader(rpc)
				tr.deliver(rpc)
			case <-tr.end:
				return
			}
		}
	})
	return tr
}

// deliver passes a request to the local raft.
func (t *transport) deliver(rpc raft.RPC) {
	select {
	case t.rpcs <- rpc:
	case <-t.end:
	}
}

// noteAddress remembers the address that a request names as its sender's, if raft has another one.
func (t *transport) noteAddress(rpc raft.RPC) {
	q, ok := rpc.Command.(raft.WithRPCHeader)
	r := t.raft.Load()
	if !ok || r == nil {
		return
	}
	header := q.GetRPCHeader()
	id, now := raft.ServerID(header.ID), raft.ServerAddress(header.Addr)
	known, is := addressOf(r, id)
	if !is || now == "" {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if delete(t.moved, id); known != now {
		t.moved[id] = move{known, now}
	}
}

// currentAddress returns where to reach an engine that raft knows at address known.
func (t *transport) currentAddress(id raft.ServerID, known raft.ServerAddress) raft.ServerAddress {
	t.mu.Lock()
	defer t.mu.Unlock()
	if m, ok := t.moved[id]; ok && m.from == known {
		return m.to
	}
	return known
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
	return &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(from), Addr: []byte(t.address),
	}}
}

// hasStored reports whether the last entry that an engine has confirmed is at p.
func (t *transport) hasStored(id raft.ServerID, p position) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.ends[id] == p
}

// answered reports whether an engine has answered within the last d.
func (t *transport) answered(id raft.ServerID, d time.Duration) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	at, ok := t.heard[id]
	return ok && time.Since(at) <= d
}

// The methods below implement raft.Transport.

func (t *transport) Consumer() <-chan raft.RPC { return t.rpcs }

// SetHeartbeatHandler ignores raft's handler, which changes the term and the role beside the main loop
// (hashicorp/raft#695). Heartbeats go to the main loop like other requests. As that may be waiting for the disk, those
// of the current term are answered here.
func (t *transport) SetHeartbeatHandler(func(raft.RPC)) {
	t.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		t.resign.noteLeader(rpc)
		q := rpc.Command.(*raft.AppendEntriesRequest)
		if r := t.raft.Load(); r == nil || q.Term != r.CurrentTerm() {
			t.deliver(rpc)
			return
		}
		rpc.Respond(&raft.AppendEntriesResponse{Term: q.Term, Success: true}, nil)
		select {
		case t.rpcs <- raft.RPC{Command: q, RespChan: make(chan raft.RPCResponse, 1)}:
		default: // another request is waiting already
		}
	})
}

func (t *transport) LocalAddr() raft.ServerAddress { return t.address }

func (t *transport) Close() error {
	t.once.Do(func() { close(t.end) })
	t.pace.hurry()
	err := t.NetworkTransport.Close()
	t.passing.Wait()
	return err
}

// AppendEntries sends heartbeats immediately, but entries only once the engine answers heartbeats.
// Otherwise raft would back off for up to 10 s, and an engine that is back would miss the log for as
// long.
func (t *transport) AppendEntries(
	id raft.ServerID, to raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse,
) error {
	t.pace.await(id, q)
	if t.resign.silent.Load() {
		return errSilent
	}
	if !heartbeat(q) {
		if err := t.awaitPeer(id, q.Term); err != nil {
			return err
		}
	}
	err := appendInBatches(q, a, func(q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) error {
		return t.NetworkTransport.AppendEntries(id, t.currentAddress(id, to), q, a)
	})
	t.mu.Lock()
	defer t.mu.Unlock()
	if err != nil {
		t.away[id] = q.Term
		t.pace.hurry() // an engine that restarts needs the commit index
		return err
	}
	t.heard[id] = time.Now()
	delete(t.away, id)
	if a.Success && !heartbeat(q) {
		t.ends[id] = position{q.Term, q.PrevLogEntry + uint64(len(q.Entries))}
	}
	return nil
}

// heartbeat reports whether q is a heartbeat, by the same test as raft's transports.
func heartbeat(q *raft.AppendEntriesRequest) bool {
	return q.PrevLogEntry == 0 && q.PrevLogTerm == 0 && len(q.Entries) == 0 && q.LeaderCommitIndex == 0
}

var (
	errAway   = errors.New("the engine does not answer")
	errSilent = errors.New("this engine has resigned: its disk takes no writes")
)

// awaitPeer returns nil once an engine answers, or an error if raft no longer leads in that term or
// the engine is no longer a member.
func (t *transport) awaitPeer(id raft.ServerID, term uint64) error {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		t.mu.Lock()
		away := t.away[id] == term
		t.mu.Unlock()
		if !away {
			return nil
		}
		if r := t.raft.Load(); r != nil && (r.State() != raft.Leader || r.CurrentTerm() != term || !isMember(r, id)) {
			return errAway
		}
		select {
		case <-tick.C:
		case <-t.end:
			return errAway
		}
	}
}

func isMember(r *raft.Raft, id raft.ServerID) bool {
	_, is := addressOf(r, id)
	return is
}

// addressOf returns an engine's address in raft's newest configuration.
func addressOf(r *raft.Raft, id raft.ServerID) (address raft.ServerAddress, is bool) {
	f := r.GetConfiguration()
	if f.Error() != nil {
		return "", false
	}
	for _, s := range f.Configuration().Servers {
		if s.ID == id {
			return s.Address, true
		}
	}
	return "", false
}

func (t *transport) AppendEntriesPipeline(id raft.ServerID, to raft.ServerAddress) (raft.AppendPipeline, error) {
	return t.NetworkTransport.AppendEntriesPipeline(id, t.currentAddress(id, to))
}

func (t *transport) InstallSnapshot(
	id raft.ServerID, to raft.ServerAddress, q *raft.InstallSnapshotRequest, a *raft.InstallSnapshotResponse,
	data io.Reader,
) error {
	return t.NetworkTransport.InstallSnapshot(id, t.currentAddress(id, to), q, a, data)
}

func (t *transport) RequestVote(
	id raft.ServerID, to raft.ServerAddress, q *raft.RequestVoteRequest, a *raft.RequestVoteResponse,
) error {
	return retry(func() error { return t.NetworkTransport.RequestVote(id, t.currentAddress(id, to), q, a) })
}

func (t *transport) RequestPreVote(
	id raft.ServerID, to raft.ServerAddress, q *raft.RequestPreVoteRequest, a *raft.RequestPreVoteResponse,
) error {
	return retry(func() error { return t.NetworkTransport.RequestPreVote(id, t.currentAddress(id, to), q, a) })
}

func (t *transport) TimeoutNow(
	id raft.ServerID, to raft.ServerAddress, q *raft.TimeoutNowRequest, a *raft.TimeoutNowResponse,
) error {
	return retry(func() error { return t.NetworkTransport.TimeoutNow(id, t.currentAddress(id, to), q, a) })
}

// retry repeats a request that failed on a pooled connection, which the other engine may have closed long
// ago, for example by restarting. Raft itself would count the vote as refused and wait for the next
// election. It doesn't repeat requests that failed to dial or timed out.
func retry(do func() error) error {
	for range maxPool {
		err := do()
		var slow net.Error
		if err == nil || errors.Is(err, errDial) || errors.As(err, &slow) && slow.Timeout() {
			return err
		}
	}
	return do()
}
