package backup

import (
	"os"
	"testing"

	"orch/engine/api"
)

// An agent of commit 2a761d3 has written the files in testdata.
func TestFilesOfAnEarlierRelease(t *testing.T) {
	h := newHost(t, nil)
	h.check(os.CopyFS(h.node.cfg.Dir, os.DirFS("testdata/2a761d3")))
	h.restart()
	if w := h.succeeds(h.newOrder(&api.BackupSpec{})); w.Snapshot != "id" {
		t.Errorf("the saved result is reported as %v", w)
	}
	h.order()
	h.startTask()
	h.until("the saved command `after` has run", func() bool { return isThere(h.dir + "/after") })
}
