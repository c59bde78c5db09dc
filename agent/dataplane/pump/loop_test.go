package pump

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// handlerFunc handles the events of a descriptor.
type handlerFunc func()

func (f handlerFunc) ready(uint32) { f() }
func (f handlerFunc) abort()       {}

// keepBusy gives a loop a descriptor that is ready in every round, although nothing new happens to it.
func keepBusy(t *testing.T, l *loop, handler handlerFunc) {
	fd := must(unix.Eventfd(1, unix.EFD_CLOEXEC))
	t.Cleanup(func() { closeFD(fd) })
	if err := l.want(&watch{fd: fd, handler: handler}, unix.EPOLLIN); err != nil {
		t.Fatal(err)
	}
}

func TestBusyLoopEndsItsTurn(t *testing.T) {
	l := must(newLoop())
	defer l.release()
	keepBusy(t, l, func() {})
	l.takeTurn(make([]unix.EpollEvent, 8)) // the test hangs if the turn doesn't end
}

func TestBusyLoopResumesWithoutNewEvents(t *testing.T) {
	l := must(newLoop())
	start := time.Now()
	rounds := 0
	keepBusy(t, l, func() {
		rounds++
		// The number of rounds keeps a slow machine from ending the loop in its first turn.
		l.hasEnded = rounds > 100 && time.Since(start) > 10*maxTurn
	})
	l.run() // the test hangs if Go's poller doesn't resume the loop
}
