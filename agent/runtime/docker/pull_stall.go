package docker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"orch/internal/wake"
)

// stallTimeout is how long a pull may wait for its registry without progress. Docker itself waits forever.
const stallTimeout = 2 * time.Minute

var errStalled = errors.New("the pull made no progress")

// phase is what a layer of a pull waits for. The highest phase of its layers is the pull's.
type phase int

const (
	phaseNone       phase = iota // nothing; a pull in this phase waits for its manifest or its configuration
	phaseDownloaded              // its extraction, which not all daemons report
	phaseQueued                  // its first byte, perhaps behind the downloads of other pulls
	phaseDownloading
	phaseExtracting
)

// phase returns what the layer of a message waits for. The statuses are from github.com/moby/moby:
// distribution/xfer/download.go, distribution/pull_v2.go and daemon/containerd/progress.go.
func (m pullMessage) phase() phase {
	switch s := m.Status; {
	case s == "Pulling fs layer", s == "Waiting":
		return phaseQueued
	case s == "Downloading", strings.HasPrefix(s, "Retrying"): // nothing follows that until the next byte arrives
		return phaseDownloading
	case s == "Verifying Checksum", s == "Download complete":
		return phaseDownloaded
	case s == "Extracting":
		return phaseExtracting
	}
	return phaseNone
}

// pulls cancels the pulls of a node that have stalled. Its zero value works.
type pulls struct {
	timeout time.Duration // 0: stallTimeout

	mu      sync.Mutex
	running map[*watchedPull]bool
	movedAt time.Time // when Docker's queue of downloads last moved
}

type watchedPull struct {
	cancel  context.CancelCauseFunc
	latest  map[string]pullMessage // by layer
	movedAt time.Time
}

// watch runs a pull, which passes its messages to note. If it stalls, it is canceled, and the error is errStalled.
func (s *pulls) watch(ctx context.Context, pull func(ctx context.Context, note func(pullMessage)) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	p := &watchedPull{cancel: cancel, latest: map[string]pullMessage{}, movedAt: time.Now()}
	s.mu.Lock()
	if s.running == nil {
		s.running = map[*watchedPull]bool{}
	}
	s.running[p] = true
	s.mu.Unlock()
	var checks sync.WaitGroup
	checks.Go(func() {
		for timeout := cmp.Or(s.timeout, stallTimeout); wake.Sleep(ctx, timeout/20); {
			s.check(p, timeout)
		}
	})
	err := pull(ctx, func(m pullMessage) { s.note(p, m) })
	cancel(nil)
	checks.Wait()
	s.mu.Lock()
	delete(s.running, p)
	s.mu.Unlock()
	if cause := context.Cause(ctx); err != nil && errors.Is(cause, errStalled) {
		return cause
	}
	return err
}

// note records a message. Only a change is progress, as the containerd store repeats itself ten times a second.
func (s *pulls) note(p *watchedPull, m pullMessage) {
	if m.phase() == phaseExtracting && m.ProgressDetail.Total == 0 {
		m.ProgressDetail.Current = 0 // the containerd store counts seconds here
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if p.latest[m.ID] != m {
		p.latest[m.ID], p.movedAt = m, time.Now()
		if m.phase() == phaseDownloading {
			s.movedAt = p.movedAt
		}
	}
}

// check cancels p if it has stalled.
func (s *pulls) check(p *watchedPull, timeout time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at, idle := phaseNone, time.Since(p.movedAt)
	for _, m := range p.latest {
		at = max(at, m.phase())
	}
	switch at {
	case phaseDownloaded, phaseExtracting:
		timeout = dataTimeout
	case phaseQueued: // it outwaits a stalled download that is ahead of it
		idle = min(idle, time.Since(s.movedAt)-timeout/10)
	}
	if idle < timeout {
		return
	}
	if at == phaseDownloading {
		s.movedAt = time.Now()
	}
	cause := fmt.Errorf("%w for %s", errStalled, timeout)
	p.cancel(cause)
	// Pulls share the download of a common layer, and Docker only drops it once all of them have left.
	for other := range s.running {
		for id, m := range p.latest {
			if at != phaseNone && m.phase() == at && other.latest[id].phase() >= phaseQueued {
				other.cancel(cause)
			}
		}
	}
}
