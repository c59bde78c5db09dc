package web

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
)

// runsCluster has backups in progress, each of another copy of one volume.
type runsCluster struct {
	*cluster
	runs      []string
	cancelled int
}

func (c *runsCluster) statuses() (all []*api.BackupStatus) {
	for _, id := range c.runs {
		all = append(all, &api.BackupStatus{Subject: "shop/data", Copy: id, Runs: []*api.BackupRun{
			{Id: id, Subject: "shop/data", Kind: api.RunBackup, Target: "to-" + id},
		}})
	}
	return all
}

func (c *runsCluster) ListBackups(
	context.Context, *connect.Request[api.ListBackupsRequest],
) (*connect.Response[api.ListBackupsResponse], error) {
	return connect.NewResponse(&api.ListBackupsResponse{Statuses: c.statuses()}), nil
}

func (c *runsCluster) CancelBackup(
	context.Context, *connect.Request[api.CancelBackupRequest],
) (*connect.Response[api.CancelBackupResponse], error) {
	c.cancelled++
	return connect.NewResponse(&api.CancelBackupResponse{Runs: c.statuses()[0].Runs}), nil
}

func TestCancelOnlyTheBackupsThatWereShown(t *testing.T) {
	c := &runsCluster{runs: []string{"a", "b"}}
	all := c.statuses()
	b := backupButtons(all[0], all)[0]
	require.Contains(t, strings.Join(b.Dialog.Text, " "), "to-b")
	require.NotEqual(t, b.DialogID(), backupButtons(all[1], all)[0].DialogID())
	form := url.Values{}
	for name, value := range b.Fields {
		form.Set(name, value)
	}
	c.runs = []string{"a", "c"}
	_, err := actionNamed(b.Action)(t.Context(), c, form)
	require.Error(t, err)
	require.Zero(t, c.cancelled)
	c.runs = []string{"a"}
	text, err := actionNamed(b.Action)(t.Context(), c, form)
	require.NoError(t, err)
	require.Equal(t, "Cancelled backing up shop/data to to-a.", text)
}

func TestCancelOnlyTheOperationThatWasShown(t *testing.T) {
	c := newStorageCluster()
	c.volume.Row.Operation = &api.VolumeOperation{Id: "op", Kind: api.OperationMove, Step: api.VolumeCopy}
	b := c.browser(t)
	form := storageForm(b, "/volume/shop/data", "cancel-operation")
	c.edit(func() { c.volume.Row.Operation.Id = "next" })
	_, text := b.post("/do", form, nil)
	require.Contains(t, text, "already ended")
	require.Empty(t, c.requests)
}

// progressStreams sends one status on each stream.
type progressStreams struct {
	apiconnect.UnimplementedClusterServiceHandler
	status *api.VolumeOperationStatus
}

func (p progressStreams) WatchVolumeOperation(
	_ context.Context, _ *connect.Request[api.WatchVolumeOperationRequest],
	stream *connect.ServerStream[api.VolumeOperationStatus],
) error {
	return stream.Send(p.status)
}

func TestOperationsShowTheirBytes(t *testing.T) {
	for kind, step := range map[string]string{
		api.OperationMove: api.VolumeCopy, api.OperationRestore: api.VolumeRestoring,
	} {
		c := newStorageCluster().volume
		c.Row.Operation = &api.VolumeOperation{Id: "op", Kind: kind, Step: step, Seq: 1, Run: "run"}
		status := &api.VolumeOperationStatus{Volumes: []*api.Volume{c.Row}}
		if kind == api.OperationMove {
			status.Progress = []*api.VolumeWork{{Key: c.Row.Key(), Seq: 1, Done: 1 << 20, Size: 4 << 20}}
		} else {
			status.BackupProgress = []*api.BackupWork{{Run: "run", Done: 1 << 20, Size: 4 << 20}}
		}
		_, handler := apiconnect.NewClusterServiceHandler(progressStreams{status: status})
		server := httptest.NewServer(handler)
		t.Cleanup(server.Close)
		client, cs := apiconnect.NewClusterServiceClient(http.DefaultClient, server.URL), newStackPage(t).cs
		v := &volumesView{session: newSession(t.Context(), client)}
		require.Eventually(t, func() bool {
			text := operationElement(cs, c, v.operation(t.Context(), cs, c.Row)).Render()
			return strings.Contains(text, sizeText(uint64(1<<20))+" of "+sizeText(uint64(4<<20)))
		}, time.Minute, time.Millisecond, kind)
	}
}

func TestMoveWithoutTasksHasNoDowntime(t *testing.T) {
	c := newStorageCluster()
	m := &api.VolumeMove{From: "n1", To: "n2", Volumes: []*api.VolumeStatus{c.volume}}
	dialog := describeMove(newStackPage(t).cs, "shop/data", m).Buttons[0].Dialog
	require.Equal(t, []string{"No task has to stop."}, dialog.Text)
	require.Empty(t, dialog.Inputs)
	_, _, err := replanMove(t.Context(), c, url.Values{"from": {"n1"}, "to": {"n2"}})
	require.NoError(t, err)
}

func TestRestoreDialog(t *testing.T) {
	c, p := newStorageCluster(), newStackPage(t)
	plan := &api.VolumeRestore{
		Move:     &api.VolumeMove{To: "n1", Volumes: []*api.VolumeStatus{c.volume}},
		Volumes:  []*api.RestoredVolume{{Id: "shop/data", Backup: c.backup}},
		Warnings: []string{"backup bbbb is newer, but is skipped; `--backup bbbb` chooses it anyway"},
	}
	show := func(r *api.RestoreVolumeRequest) string {
		return describeRestore(r, plan).element(p.cs, "/").Render()
	}
	p.has(show(&api.RestoreVolumeRequest{Volume: "shop/data"}), "within 48 hours", "nothing is overwritten",
		"but is skipped.", "!--backup", `href="/volume/shop/data?restore=bbbb"`)
	p.has(show(&api.RestoreVolumeRequest{Volume: "shop/data", Recover: true, From: "n2"}),
		"?recover=n2&amp;restore=bbbb", "will be recovered")

	plan.Volumes[0].Replay = &api.Replay{History: "shop/log", Promised: c.backup.TakenAt}
	plan.Pauses = []string{"shop/web"}
	p.has(show(&api.RestoreVolumeRequest{Volume: "shop/data", Recover: true, From: "n2"}),
		"from its archive shop/log, up to its last commit", "start again: shop/web", "!Verification", "!taken at")
}

func TestDiscardedBackupsAreMarked(t *testing.T) {
	c, p := newStorageCluster(), newStackPage(t)
	listed := &api.ListBackupsResponse{Backups: []*api.Backup{c.backup}}
	p.has(backupsTable(p.cs, listed, nil).Render(), "!discarded")
	c.backup.Discarded = true
	p.has(backupsTable(p.cs, listed, nil).Render(), "discarded", dayAndSecond(c.backup.TakenAt))
}
