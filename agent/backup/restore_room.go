package backup

import (
	"context"
	"fmt"
	"sync"
	"time"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/internal/bytesize"
	"orch/internal/diskspace"
	"orch/internal/wake"
)

// Restored data leaves a twentieth of a disk free, within these bounds, for the cluster's log and for running tasks.
const smallestRestoreReserve, largestRestoreReserve = 64 << 20, 1 << 30

// roomInterval is how often the free space is read while data is restored.
const roomInterval = 100 * time.Millisecond

// restoreRoom returns the free bytes of a folder's file system, and how many of them have to stay free.
func restoreRoom(folder string) (free, reserve uint64, err error) {
	d, err := diskspace.Of(folder)
	return d.Free, min(max(d.Size/20, smallestRestoreReserve), largestRestoreReserve), err
}

// withRoom calls write if a backup fits into a folder, and cancels it if the disk fills up all the same: nobody knows
// how large a dump is once it is loaded. The error is only about the room then, as that may have caused any other.
func withRoom(ctx context.Context, folder string, b *api.Backup, write func(context.Context) error) error {
	const advice = volumeop.MakeRoomAdvice
	free, reserve, err := restoreRoom(folder)
	if err != nil {
		return err
	}
	if size := roomFor(ctx, b); free < size+reserve {
		return fmt.Errorf("the backup has %s, but the disk of %s has only %s free, of which %s must stay free: %s",
			bytesize.Format(int64(size)), folder, bytesize.Format(int64(free)), bytesize.Format(int64(reserve)), advice)
	}
	isFull := func() bool {
		free, _, err := restoreRoom(folder)
		return err == nil && free < reserve
	}
	var full bool
	var watch sync.WaitGroup
	writing, stop := context.WithCancel(ctx)
	watch.Go(func() {
		defer stop()
		for !full && wake.Sleep(writing, roomInterval) {
			full = isFull()
		}
	})
	err = write(writing)
	stop()
	watch.Wait()
	if err != nil && (full || isFull()) { // The disk may have filled up since the last reading.
		return fmt.Errorf("the disk of %s has less than %s free: %s", folder, bytesize.Format(int64(reserve)), advice)
	}
	return err
}
