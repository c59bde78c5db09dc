package locks

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
)

func TestLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Set
		unlock, err := s.Lock(t.Context(), "a")
		if err != nil {
			t.Fatal(err)
		}
		other, err := s.Lock(t.Context(), "b")
		if err != nil {
			t.Fatal(err)
		}
		other()
		holders, next := 0, make(chan struct{})
		for range 3 {
			go func() {
				unlock, err := s.Lock(t.Context(), "a")
				if err != nil {
					t.Error(err)
					return
				}
				holders++
				<-next
				unlock()
			}()
		}
		ctx, cancel := context.WithCancel(t.Context())
		go cancel()
		if _, err := s.Lock(ctx, "a"); !errors.Is(err, context.Canceled) {
			t.Errorf("a caller that gave up: %v", err)
		}
		unlock()
		for want := 1; want <= 3; want++ {
			if synctest.Wait(); holders != want {
				t.Errorf("%d callers have had the lock, want %d", holders, want)
			}
			next <- struct{}{}
		}
		if synctest.Wait(); len(s.held) != 0 {
			t.Errorf("left: %v", s.held)
		}
	})
}
