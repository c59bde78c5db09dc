package volume

import "context"

// Occupy makes reads of a folder wait, as a busy disk does, until release is called.
func (k *Keeper) Occupy(ctx context.Context, folder string) (release func(), err error) {
	return k.busy.Lock(ctx, "folder "+folder)
}
