package ingress

import (
	"bytes"
	"net/http"
	"strconv"
	"sync"
	"time"

	"orch/agent/dataplane/ledger"
	"orch/agent/dataplane/pump"
)

// Most tcp ports carry HTTP/1, so the ledger gets their requests instead of their connections. Nothing is
// changed. A client sends its next request once it has the response, so each of them starts at the beginning of a
// read. Whatever doesn't look like that is left out, and never counts as a failure.

// sniffer enters the HTTP requests of a tcp connection into the ledger. It is a pump.Tap, and safe for concurrent use.
type sniffer struct {
	call *tcpCall

	mu           sync.Mutex
	stage        sniffStage
	request      ledger.Entry // in stage awaitsResponse; it records nothing until the port has responded in HTTP
	hasResponded bool         // the task has sent something
	hasClientEnd bool         // the client has ended its stream
	transfer     tcpTransfer
}

type sniffStage uint8

const (
	awaitsRequest sniffStage = iota
	awaitsResponse
	notHTTP
)

// Read implements pump.Tap.
func (s *sniffer) Read(from pump.Peer, data []byte, size int) (wantsMore bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stage == notHTTP {
		return false
	}
	if from == pump.FromClient {
		s.readFromClient(data)
	} else {
		s.readFromTask(data)
		s.followResponse(data, size)
	}
	return s.stage != notHTTP
}

func (s *sniffer) readFromClient(data []byte) {
	if s.stage == awaitsResponse { // an upload doesn't hang while it is being sent
		s.transfer.mustStay = s.transfer.mustStay || isRequestLine(data)
		s.request.Pause()
		s.request.Resume(time.Now())
		return
	}
	if !isRequestLine(data) {
		return
	}
	s.stage = awaitsResponse
	s.beginTransfer(data)
	s.request = ledger.Entry{}
	// A scanner's request to a database gets no response, and that is no failure.
	if s.call.backend.httpPort.Load() == s.call.target.Port {
		s.enterRequest()
	}
}

// enterRequest enters the current request. The connection then no longer counts as a success of its own.
func (s *sniffer) enterRequest() {
	account := &s.call.account
	if !s.hasResponded {
		account.withdraw()
	}
	s.request = s.call.backend.ledger.Begin(account.task, time.Now())
}

func (s *sniffer) readFromTask(data []byte) {
	if s.hasResponded && s.stage == awaitsRequest {
		return // more of a body
	}
	status := statusInLine(data)
	if !s.hasResponded {
		s.noteProtocol(status != 0)
	}
	if s.stage == awaitsResponse {
		s.endRequest(status, data)
	}
	if (status == 0 && !s.hasResponded) || status == http.StatusSwitchingProtocols {
		s.stage = notHTTP
	}
	s.hasResponded = true
}

// noteProtocol records whether a port speaks HTTP, by the first bytes that it sends on a connection.
func (s *sniffer) noteProtocol(isHTTP bool) {
	known, port := &s.call.backend.httpPort, s.call.target.Port
	if !isHTTP {
		known.CompareAndSwap(port, 0)
		return
	}
	if known.Load() != port {
		known.Store(port)
	}
	if s.stage == awaitsResponse && s.request == (ledger.Entry{}) {
		s.enterRequest()
	}
}

// endRequest records the outcome of the current request. status is 0 if its response wasn't recognized.
func (s *sniffer) endRequest(status int, response []byte) {
	s.stage = awaitsRequest
	switch {
	case status == http.StatusServiceUnavailable && bytes.Contains(bytes.ToLower(response), []byte("\nretry-after:")):
		s.request.Set(ledger.Refused, "", time.Now()) // as in account.countResponse
	case status >= http.StatusInternalServerError:
		s.fail("responded with status " + strconv.Itoa(status))
	case status >= http.StatusOK || status == http.StatusSwitchingProtocols:
		s.request.Set(ledger.Served, "", time.Now())
	default: // after an interim response, the final one may come in the same read
		s.request.Set(ledger.Withdrawn, "", time.Now())
	}
}

func (s *sniffer) fail(problem string) {
	s.request.Set(ledger.Failed, broken(s.call.target.TaskId, problem).Error(), time.Now())
}

// End implements pump.Tap.
func (s *sniffer) End(from pump.Peer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if from == pump.FromClient {
		s.hasClientEnd = true
		return
	}
	// A task may close a kept connection just as the next request arrives. Clients then send it again.
	if s.stage == awaitsResponse && !s.hasResponded && !s.hasClientEnd {
		s.stage = notHTTP
		s.fail("closed the connection without a response")
	}
}

// close ends the request that a closed connection leaves open, if there is one.
func (s *sniffer) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forgetTransfers()
	if s.stage != awaitsResponse {
		return
	}
	now := time.Now()
	if s.request.Waited(now) >= abandonedAfter {
		gaveUp := unanswered(s.call.target.TaskId, "did not respond before the client gave up")
		s.request.Set(ledger.Abandoned, gaveUp.Error(), now)
	} else {
		s.request.Set(ledger.Withdrawn, "", now)
	}
}

// isRequestLine reports whether data starts with a line such as "GET / HTTP/1.1" (RFC 9112, 3).
func isRequestLine(data []byte) bool {
	if len(data) == 0 || data[0] < 'A' || data[0] > 'Z' {
		return false
	}
	line, _, _ := bytes.Cut(data, []byte("\r\n"))
	return bytes.HasSuffix(line, []byte(" HTTP/1.1")) || bytes.HasSuffix(line, []byte(" HTTP/1.0"))
}

// statusInLine returns the status if data starts like "HTTP/1.1 200" (RFC 9112, 4), and otherwise 0.
func statusInLine(data []byte) int {
	const start, end = len("HTTP/1.1 "), len("HTTP/1.1 200")
	if len(data) < end || !bytes.HasPrefix(data, []byte("HTTP/1.")) {
		return 0
	}
	status, _ := strconv.Atoi(string(data[start:end])) // it is 0 after an error
	return status
}
