package worker_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func withReloadScript(revision string) func(*api.Assignment) {
	return func(a *api.Assignment) {
		a.Revision = revision
		a.Files = []*api.TaskFile{{Name: "script", Path: "/opt/orch/reload.sh", OnChange: api.OnChangeFile}}
	}
}

func TestARevisionIsReportedOnceTheReloadScriptHasSucceeded(t *testing.T) {
	bubble(t, func(r *rig) {
		r.rt.rewrites = true
		r.rt.scriptsFail.Store(true)
		r.assign(true, as(main, withReloadScript("1")))
		require.Equal(r, "1", r.known[main].Revision, "a task reads its files when it starts")

		r.assign(false, as(main, withReloadScript("2")))
		r.settle(time.Minute)
		require.Equal(r, "1", r.known[main].Revision)
		require.Contains(r, r.known[main].ReloadError, "/opt/orch/reload.sh")

		r.rt.scriptsFail.Store(false)
		r.settle(time.Second)
		require.Equal(r, "2", r.known[main].Revision)
		require.Empty(r, r.known[main].ReloadError)
		r.want(main, up, true, "")
	})
}
