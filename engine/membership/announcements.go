package membership

import (
	"sync"
	"time"

	"orch/engine/api"
	"orch/engine/membership/quorum"
)

// announcements holds the last announcement of each engine, in the leader's memory.
type announcements struct {
	mu    sync.Mutex
	all   map[string]*announcement
	since time.Time // when this engine became leader
}

type announcement struct {
	*api.AnnounceRequest
	at time.Time
	// sameWaySince is when the engine's announcements began to arrive as this one did: directly, or through the same
	// other engine.
	sameWaySince time.Time
}

// detourAfter is how long announcements must have been forwarded before that says something about the network. An
// engine that has just started sends them to any other, until it hears from the leader.
const detourAfter = 5 * time.Second

// lastingDetour returns the name of the engine that keeps forwarding the announcements of one that is cut off, or "".
func (a *announcement) lastingDetour() string {
	// An engine stays with whichever other one has accepted its connection first. If raft reaches it, that was chance.
	if !a.Leaderless {
		return ""
	}
	if a.at.Sub(a.sameWaySince) < detourAfter {
		return ""
	}
	return a.Through
}

// nextAnnouncement returns the record of a request. last is the engine's previous one, or nil.
func nextAnnouncement(last *announcement, r *api.AnnounceRequest, now time.Time) *announcement {
	next := &announcement{AnnounceRequest: r, at: now, sameWaySince: now}
	if last == nil || now.Sub(last.at) >= quorum.Fresh {
		return next
	}
	if last.Through == r.Through && last.Leaderless == r.Leaderless {
		next.sameWaySince = last.sameWaySince
	}
	return next
}

// Elected forgets the announcements of earlier terms. It must be called whenever the leader's loops start.
func (m *Member) Elected() {
	h := &m.announcements
	h.mu.Lock()
	defer h.mu.Unlock()
	h.all, h.since = nil, time.Now()
}

// isPresumedUp reports whether an engine announced itself recently, or hasn't had time for it since this
// engine became leader.
func (h *announcements) isPresumedUp(id string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if a := h.all[id]; a != nil {
		return time.Since(a.at) < quorum.Fresh
	}
	return time.Since(h.since) < quorum.Fresh
}

// recent returns an engine's last announcement if that still counts, or nil.
func (h *announcements) recent(id string) *announcement {
	a := h.get(id)
	if a == nil || time.Since(a.at) >= quorum.Fresh {
		return nil
	}
	return a
}

// get returns an engine's last announcement, however old, or nil.
func (h *announcements) get(id string) *announcement {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.all[id]
}

func (h *announcements) forget(id string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.all, id)
}

// isLeaderNew reports whether this engine became leader so recently that not all engines may have
// announced themselves yet.
func (h *announcements) isLeaderNew() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return time.Since(h.since) < 2*announceEvery
}

// forQuorum returns the announcements as package quorum needs them.
func (h *announcements) forQuorum() map[string]quorum.Announcement {
	h.mu.Lock()
	defer h.mu.Unlock()
	out := map[string]quorum.Announcement{}
	for id, a := range h.all {
		out[id] = quorum.Announcement{
			At: a.at, Address: a.Address, Applied: a.Applied, Rejoining: a.Rejoining, IsCutOff: a.lastingDetour() != "",
			CannotWrite: a.CannotWrite,
		}
	}
	return out
}

// NoteAnnouncement stores an engine's announcement.
func (m *Member) NoteAnnouncement(a *api.AnnounceRequest) {
	m.damages.noteRunning(a.NodeId) // an engine announces nothing while its log is damaged
	if a.Repaired != "" {           // it describes damage that the engine has recently repaired by itself
		m.noteEngine("engine.repaired", a.NodeId, dropRepeats, a.Repaired) // several announcements report it
	}
	m.announcements.mu.Lock()
	defer m.announcements.mu.Unlock()
	if m.announcements.all == nil {
		m.announcements.all = map[string]*announcement{}
	}
	m.announcements.all[a.NodeId] = nextAnnouncement(m.announcements.all[a.NodeId], a, time.Now())
}
