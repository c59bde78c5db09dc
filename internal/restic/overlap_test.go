package restic_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/internal/restic"
)

func TestCallsOnlyOverlapIfSomeoneWaits(t *testing.T) {
	errFirst := errors.New("first")
	for _, r := range []restic.Repository{{URL: "/backups"}, {URL: "sftp:a@b:/c", IsAwaited: true}} {
		err := r.Overlap(func() error { return errFirst }, func() error { panic("it must not start") })
		require.Equal(t, errFirst, err)
	}

	started := make(chan struct{})
	err := restic.Repository{URL: "/backups", IsAwaited: true}.Overlap(func() error {
		<-started
		return errFirst
	}, func() error {
		close(started)
		return errors.New("second")
	})
	require.Equal(t, errFirst, err)
}
