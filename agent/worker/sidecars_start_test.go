package worker_test

import "testing"

// The first sidecar may be waiting for the one that has ended, and would then never become ready.
func TestSidecarEndsWhileAnEarlierOneIsStarting(t *testing.T) {
	bubble(t, func(r *rig) {
		r.assign(true, as(main, with("proxy before alone", "tunnel before alone")))
		r.rt.exit(main+"/tunnel", 3)
		r.settle(0)
		r.want(main, failed, false, `sidecar "tunnel": exited with code 3`)
	})
}
