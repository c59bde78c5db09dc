package restic

import (
	"cmp"
	"strings"
	"sync"
)

// Overlap calls two functions that use the repository, and returns the first one's error, or else the second one's.
// Each run of restic spends half a second on its key, so they run side by side if IsAwaited is set. Otherwise, the
// second is only called once the first has succeeded.
func (r Repository) Overlap(first, second func() error) error {
	// An SFTP server may allow only ten connections to an account, and all nodes share it.
	if !r.IsAwaited || strings.HasPrefix(r.URL, "sftp:") {
		if err := first(); err != nil {
			return err
		}
		return second()
	}
	var work sync.WaitGroup
	var secondErr error
	work.Go(func() { secondErr = second() })
	firstErr := first()
	work.Wait()
	return cmp.Or(firstErr, secondErr)
}
