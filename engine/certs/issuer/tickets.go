package issuer

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/certs"
	"orch/engine/state"
)

// rotate replaces the keys of session tickets, which are 32 random bytes each.
func (l *Loop) rotate(ctx context.Context) error {
	fresh := make([][]byte, certs.NewTicketKeys)
	for i := range fresh {
		key := make([]byte, 32)
		_, err := rand.Read(key)
		if err == nil {
			fresh[i], err = l.Key.Seal(state.TicketKey, key)
		}
		if err != nil {
			return fmt.Errorf("cannot create keys of session tickets: %w", err)
		}
	}
	now := time.Now()
	next := certs.Rotated(l.Store.View(), fresh, now)
	if next == nil {
		return nil // the rotation is no longer due
	}
	_, err := l.Store.Propose(ctx, &api.Command{
		Time: timestamppb.New(now), Kind: &api.Command_PutTicketKeys{PutTicketKeys: next},
	})
	return err
}
