package overlay

import (
	"testing"
	"time"

	"github.com/vishvananda/netlink"
)

// netlink closes the channel after an error, as when a burst of changes overflows the socket's buffer.
func TestDiscardingEndsWithTheSubscription(t *testing.T) {
	links := make(chan netlink.LinkUpdate, 1)
	links <- netlink.LinkUpdate{}
	close(links)
	done := make(chan struct{})
	go func() {
		defer close(done)
		discardPending(links)
	}()
	select {
	case <-done:
	case <-time.After(time.Minute):
		t.Fatal("it keeps reading from the closed channel")
	}
}
