package backup

import (
	"path/filepath"
	"testing"

	"orch/engine/api"
	"orch/internal/restic/restictest"
)

func TestATargetThatIsDownDisturbsNoTask(t *testing.T) {
	restictest.Need(t)
	t.Parallel()
	h := newHost(t, nil)
	h.startTask()
	for consistency, failures := range map[string]uint32{api.ConsistencyStop: 0, api.ConsistencyPause: 1} {
		o := h.newOrder(hooked(consistency, "", ""))
		o.Run.Failures, o.Repository.Url = failures, filepath.Join(h.dir, "volumes/shop/data")
		h.fails(o, "mount its disk")
		h.called("")
	}
	h.succeeds(h.newOrder(&api.BackupSpec{Consistency: api.ConsistencyStop})) // without a repository yet
}
