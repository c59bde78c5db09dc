package render

import (
	"context"
	"errors"
	"fmt"
	"time"

	"connectrpc.com/connect"

	"orch/cmd/internal/clients"
	"orch/engine/api"
)

// ErrNotYet means that what Rotation.Await waits for hasn't happened in time.
var ErrNotYet = errors.New("it timed out")

// Rotation is the status of a secret's newest rotation, as far as it has arrived.
type Rotation struct {
	*api.SecretRotationStatus // nil at first
	statuses                  chan *api.SecretRotationStatus
	err                       error // why statuses was closed
}

// WatchRotation receives the status of a secret's rotation, also from later leaders, until ctx ends.
func WatchRotation(ctx context.Context, client clients.Cluster, name string) *Rotation {
	r := &Rotation{statuses: make(chan *api.SecretRotationStatus)}
	open := clients.BindStream(client.WatchSecretRotation, &api.WatchSecretRotationRequest{Name: name})
	go func() {
		defer close(r.statuses)
		r.err = forwardStream(ctx, open, r.statuses)
		if r.err == nil {
			r.err = connect.NewError(connect.CodeNotFound, fmt.Errorf("secret %q was removed", name))
		}
	}()
	return r
}

// Await takes statuses until is returns true for the rotation, or until a time (zero: no limit).
func (r *Rotation) Await(until time.Time, is func(*api.SecretRotation) bool) error {
	var late <-chan time.Time
	if !until.IsZero() {
		late = time.After(time.Until(until))
	}
	for r.SecretRotationStatus == nil || !is(r.Rotation) {
		select {
		case <-late:
			return ErrNotYet
		case s, ok := <-r.statuses:
			if !ok {
				return r.err
			}
			r.SecretRotationStatus = s
		}
	}
	return nil
}
