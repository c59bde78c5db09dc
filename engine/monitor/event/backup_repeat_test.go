package event

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

func TestBackupsThatFailAlikeFollowTheFirst(t *testing.T) {
	failed := func(volume, why string, minute int64) *api.Event {
		e := backupSubject{id: volume}.event("failed", api.RepositoryPath(volume)+": "+why)
		e.Time = &timestamppb.Timestamp{Seconds: 60 * minute}
		return e
	}
	history := []*api.Event{failed("shop/data", "refused", 0), failed("blog/data", "refused", 1)}
	require.Equal(t, "shop", sameBackupFailure(failed("shop/files", "refused", 2), history).GetStack())
	require.Equal(t, "blog", sameBackupFailure(failed("blog/files", "refused", 2), history).GetStack())
	require.NotNil(t, sameBackupFailure(failed("wiki/data", "refused", 2), history))
	require.Nil(t, sameBackupFailure(failed("shop/files", "locked", 2), history))
	require.Nil(t, sameBackupFailure(failed("shop/files", "refused", 12), history))
}
