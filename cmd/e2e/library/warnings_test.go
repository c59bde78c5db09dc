package library

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The archive's health check warns about a damaged file, until the work that needs it has succeeded again.
func TestArchiveWarnings(t *testing.T) {
	// Without find, every timer counts as expired, so the check doesn't allow a minute for a failover.
	const checkLater = "find() { :; }; . $scripts/archive/check.sh"
	const check = "sh $scripts/archive/check.sh"

	t.Run("cannot compare", func(t *testing.T) {
		s := newSandbox(t)
		s.must("create_server; archive_after ''; mv volume/1/source .; touch volume/1/source; set +e; receive_once")
		require.Regexp(t, "^orch-warning: .*cannot compare its WAL.*\n.*pitr reset`$", s.must(checkLater))

		s.must("mv source volume/1; archive_after 'await test ! -e tmp/pitr/problem'")
		require.Empty(t, s.must(check))
	})

	t.Run("cannot prune", func(t *testing.T) {
		const prune = "sh $scripts/archive/base.sh || :"
		s := newSandbox(t)
		s.must("make_history 1 1; echo damaged >volume/1/last;" + prune)
		require.Regexp(t, "^orch-warning: .*delete old history.*\n.*orch logs shop/db-archive`$", s.must(check))

		s.must("echo 19 >volume/1/last;" + prune)
		require.Empty(t, s.must(check))
	})
}
