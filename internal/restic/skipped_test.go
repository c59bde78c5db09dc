package restic_test

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/internal/restic"
)

func TestFilesMayVanishFromAFolderInUse(t *testing.T) {
	r, dir := local(t), folder(t, someFiles)
	var churn sync.WaitGroup
	t.Cleanup(churn.Wait)
	churn.Go(func() {
		name := func(i int) string { return filepath.Join(dir, fmt.Sprint("tmp", i)) }
		for i := 0; t.Context().Err() == nil; i += 2 {
			os.WriteFile(name(i), []byte("temporary"), 0o600)
			os.Mkdir(name(i+1), 0o700)
			os.Remove(name(i - 200))
			os.Remove(name(i - 199))
		}
	})
	s, err := r.Backup(t.Context(), dir, restic.BackupOptions{Untrusted: true})
	require.NoError(t, err)
	require.Subset(t, restored(t, r, s.ID), someFiles)
}
