package store

import (
	"context"
	"errors"
	"log/slog"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestARetryThatFindsDamageIsTheLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		damage := errors.New("a page is damaged")
		damaged, markDamaged := context.WithCancelCause(t.Context())
		defer markDamaged(nil)
		r := newRetryLog(files{}, t.TempDir(), slog.New(slog.DiscardHandler))
		r.damage = damaged
		r.running.Store(true)

		attempts := 0
		result := make(chan error)
		go func() {
			result <- r.write("the raft log", func() error {
				attempts++
				if attempts == 1 {
					return syscall.ENOSPC
				}
				markDamaged(damage)
				return damage
			})
		}()
		time.Sleep(time.Minute)
		_, err := r.writeFailure()
		assert.Equal(t, damage, err)

		close(r.closing)
		assert.ErrorIs(t, <-result, ErrLost)
		assert.Equal(t, 2, attempts)
	})
}
