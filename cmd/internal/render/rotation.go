package render

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"connectrpc.com/connect"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/wait"
	"orch/engine/api"
)

// Rotation is the status of a secret's newest rotation, as far as it has arrived.
type Rotation struct {
	*api.SecretRotationStatus // nil at first
	name                      string
	source                    wait.Source[*api.SecretRotationStatus]
}

// WatchRotation returns the rotation of a secret, whose status Await updates.
func WatchRotation(client clients.Cluster, name string) *Rotation {
	open := clients.BindStream(client.WatchSecretRotation, &api.WatchSecretRotationRequest{Name: name})
	return &Rotation{name: name, source: wait.Stream(open)}
}

// Await updates the status until the rotation meets a goal, or until a deadline (zero: none). It returns the errors of
// wait.Until.
func (r *Rotation) Await(ctx context.Context, deadline time.Time, goal func(*api.SecretRotation) bool) error {
	if r.SecretRotationStatus != nil && goal(r.Rotation) {
		return nil
	}
	c := wait.Config[*api.SecretRotationStatus]{
		Source: r.source,
		Goal:   func(s *api.SecretRotationStatus) bool { return goal(s.Rotation) },
	}
	if !deadline.IsZero() {
		c.Timeout = max(time.Until(deadline), wait.Once)
	}
	last, err := wait.Until(ctx, c)
	r.SecretRotationStatus = cmp.Or(last, r.SecretRotationStatus)
	if errors.Is(err, wait.ErrEnded) {
		return connect.NewError(connect.CodeNotFound, fmt.Errorf("secret %q was removed", r.name))
	}
	return err
}
