package ingress

import (
	"sync"
	"time"
)

// A scanner asks for files that no version has. These limits keep it from doubling its load during an update. Searches
// that find their asset aren't limited, and one client can't use up the allowance of the others.
const (
	vainSearchWindow         = 10 * time.Second
	maxVainSearchesPerClient = 200
	maxVainSearches          = 2000
)

// vainSearches counts a backend's searches that have found nothing in the current window. The zero value has none; it
// is safe for concurrent use.
type vainSearches struct {
	mu        sync.Mutex
	windowEnd time.Time
	total     int
	byClient  map[string]int
}

// allows reports whether a client's request may start a search.
func (v *vainSearches) allows(client string) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !time.Now().Before(v.windowEnd) {
		return true
	}
	return v.total < maxVainSearches && v.byClient[client] < maxVainSearchesPerClient
}

// add counts a search that has found nothing.
func (v *vainSearches) add(client string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if now := time.Now(); !now.Before(v.windowEnd) {
		v.windowEnd = now.Add(vainSearchWindow)
		v.total = 0
		v.byClient = map[string]int{}
	}
	v.total++
	v.byClient[client]++
}
