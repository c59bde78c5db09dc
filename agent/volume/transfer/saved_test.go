package transfer

import (
	"os"
	"testing"

	"orch/engine/api"
)

// An agent of commit 2a761d3 has written the files in testdata.
func TestFilesOfAnEarlierRelease(t *testing.T) {
	_, target := newHosts(t, runHere)
	must(t, os.CopyFS(target.root+"/transfer", os.DirFS("testdata/2a761d3")))
	target.order(data(api.VolumeLastPass, 5))
	if w := target.succeeds(); w.Files != 1 {
		t.Errorf("the saved result is reported as %v", w)
	}
	target.order(data(api.VolumeLastPass, 6))
	target.fails("was replaced or unmounted") // the claim has the mark of that agent's folder
}
