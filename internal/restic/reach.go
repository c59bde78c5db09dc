package restic

import (
	"context"
	"errors"
)

// Reach returns an error unless a backup could start now. It takes a lock, which also shows that the target accepts
// writes. Like a backup, it creates the repository if there is none.
func (r Repository) Reach(ctx context.Context) error {
	_, err := r.write(ctx, call{args: []string{"cat", "config"}})
	if errors.Is(err, ErrNoRepository) {
		return r.create(ctx)
	}
	return err
}
