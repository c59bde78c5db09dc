package ingress

import (
	"bytes"
	"net/http"
)

// A task that an update has replaced may finish a download, but must not stay for the further requests on an open
// connection. So the sniffer of a tcp connection also finds where each response ends.

// tcpTransfer is how far a request on a tcp connection has come.
type tcpTransfer struct {
	task   string // its id; "" before the connection's first request
	toHead bool   // the request's method is HEAD
	stage  transferStage
	drain  transferDrain
	head   []byte  // the start of a response whose head takes several reads
	body   framing // its length is what is left

	// The connection can't move to another task: a response may be missing, as when the client pipelines its requests,
	// or the client may be waiting for the connection's end.
	mustStay bool
}

type transferStage uint8

const (
	transferEnded transferStage = iota
	awaitsHead
	awaitsBody
)

// transferDrain is what a connection means for the drain of its task.
type transferDrain uint8

const (
	notDraining transferDrain = iota
	holdsDrain                // its request had begun when the drain did
	leavesDrain               // that request has ended, or there was none
)

// beginTransfer starts to follow a request; s.mu is held.
func (s *sniffer) beginTransfer(request []byte) {
	t := &s.transfer
	if t.task == "" {
		t.task = s.call.target.TaskId
		s.call.backend.sniffers.Store(s, nil)
	}
	s.endTransfer()
	t.mustStay = t.mustStay || !isOneKeptRequest(request)
	t.stage = awaitsHead
	t.toHead = bytes.HasPrefix(request, []byte("HEAD "))
}

// isOneKeptRequest reports whether a read has a single request of HTTP/1.1, which doesn't ask to close its connection.
func isOneKeptRequest(read []byte) bool {
	asksToClose := bytes.Contains(read, []byte("onnection: close")) || bytes.Contains(read, []byte("onnection: Close"))
	return !asksToClose && bytes.Count(read, []byte(" HTTP/1.1\r\n")) == 1
}

// followResponse takes one read from the task, whose data is nil if it was spliced; s.mu is held.
func (s *sniffer) followResponse(data []byte, size int) {
	t := &s.transfer
	if t.stage == transferEnded {
		t.mustStay = true
	}
	for t.stage == awaitsHead {
		if len(t.head) > 0 {
			data = append(t.head, data...)
		}
		end := headSize(data, 0)
		isHTTP := s.stage != notHTTP || statusInLine(data) != 0
		if end == 0 && isHTTP && len(data) <= maxHeader {
			t.head = bytes.Clone(data)
			return
		}
		t.head = nil
		var head response
		if end == 0 || head.parse(data[:end], t.toHead) != "" {
			t.mustStay = true
			s.endTransfer()
			return
		}
		data = data[end:]
		size = len(data)
		t.takeHead(&head)
	}
	if t.stage == awaitsBody && t.takeBody(data, size) {
		s.endTransfer()
	}
}

// takeHead moves on after a head has been parsed, unless the response is an interim one.
func (t *tcpTransfer) takeHead(head *response) {
	t.mustStay = t.mustStay || head.closesConn
	switch {
	case head.status == http.StatusSwitchingProtocols:
		t.stage, t.body = awaitsBody, framing{ends: byClose}
	case head.status >= http.StatusOK:
		t.stage, t.body = awaitsBody, head.body
	}
}

// takeBody reports whether a read is the last one of the response.
func (t *tcpTransfer) takeBody(data []byte, size int) bool {
	switch t.body.ends {
	case byLength:
		t.body.length -= int64(size)
		return t.body.length <= 0
	case byChunks:
		const lastChunk = "0\r\n\r\n"
		return string(data) == lastChunk || bytes.HasSuffix(data, []byte("\r\n"+lastChunk))
	default:
		return false
	}
}

// endTransfer ends the current request, if there is one; s.mu is held.
func (s *sniffer) endTransfer() {
	t := &s.transfer
	t.stage, t.head = transferEnded, nil
	if t.drain != holdsDrain {
		return
	}
	t.drain = leavesDrain
	if ended := s.call.backend.ended; ended != nil {
		ended()
	}
}

// forgetTransfers is called when the connection has ended; s.mu is held.
func (s *sniffer) forgetTransfers() {
	if s.transfer.task != "" {
		s.call.backend.sniffers.Delete(s)
	}
}

// awaitTransfer adds one to the count of the connection's task, if that is draining and has to wait for its request.
func (s *sniffer) awaitTransfer(draining map[string]bool, counts map[string]uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := &s.transfer
	if !draining[t.task] {
		return // a task that has drained still has to close its connections, so they stay marked
	}
	switch {
	case t.drain == notDraining && t.stage == transferEnded:
		t.drain = leavesDrain
	case t.drain != leavesDrain:
		t.drain = holdsDrain
		counts[t.task]++
	}
}

// AwaitRequests counts the HTTP requests to each of the draining tasks, leaving out those without any. On a tcp port,
// only the requests count that were under way at the first call with their task.
func (p *Publisher) AwaitRequests(draining map[string]bool) map[string]uint32 {
	counts := map[string]uint32{}
	p.eachBackend(func(b *backend) {
		if b.forwardsRequests.Load() {
			b.inFlight(draining, counts)
		}
		for s := range b.sniffers.Range {
			s.(*sniffer).awaitTransfer(draining, counts)
		}
	})
	return counts
}
