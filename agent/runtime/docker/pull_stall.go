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

// checksPerTimeout is how often a pull is checked within its timeout.
const checksPerTimeout = 20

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
		timeout := cmp.Or(s.timeout, stallTimeout)
		for wake.Sleep(ctx, timeout/checksPerTimeout) {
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
	idle := time.Since(p.movedAt)
	current := p.phase()
	switch current {
	case phaseDownloaded, phaseExtracting:
		timeout = dataTimeout // the pull waits for the disk, and not for its registry
	case phaseQueued:
		// The pull hasn't stalled while the downloads ahead of it advance. If one of those stalls, this pull waits for
		// two more checks, so that the other one is canceled first.
		idle = min(idle, time.Since(s.movedAt)-2*timeout/checksPerTimeout)
	}
	if idle < timeout {
		return
	}
	if current == phaseDownloading {
		s.movedAt = time.Now() // canceling the download makes room for a queued one
	}
	cause := fmt.Errorf("%w for %s", errStalled, timeout)
	p.cancel(cause)
	if current == phaseNone {
		return // no layer has stalled
	}
	for layer, m := range p.latest {
		if m.phase() == current {
			s.cancelPullsOf(layer, cause)
		}
	}
}

// cancelPullsOf cancels all pulls that wait for a layer. They share its download, and Docker only drops that once all
// of them have left. The caller holds s.mu.
func (s *pulls) cancelPullsOf(layer string, cause error) {
	for p := range s.running {
		if p.latest[layer].phase() >= phaseQueued {
			p.cancel(cause)
		}
	}
}

// phase returns the highest phase of the pull's layers.
func (p *watchedPull) phase() phase {
	highest := phaseNone
	for _, m := range p.latest {
		highest = max(highest, m.phase())
	}
	return highest
}
