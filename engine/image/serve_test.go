package image

import (
	"bytes"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

// release stores a release of the stack shop, whose services run the given images.
func (c *cluster) release(web, db *api.Image) {
	c.Helper()
	service := func(name string, image *api.Image) *api.ServiceSpec {
		return &api.ServiceSpec{Name: name, Mode: api.ModeReplicated, Replicas: 1, Task: &api.TaskSpec{
			Runtime: api.RuntimeDocker, Build: &api.BuildSpec{Context: name},
			Images: []*api.PlatformImage{{Platform: image.Platform, Id: image.Id}},
			Mounts: []*api.Mount{{Type: api.MountVolume, Source: name, Target: "/data"}},
		}}
	}
	c.apply(&api.Command{Kind: &api.Command_PutRelease{PutRelease: &api.PutRelease{
		Release: &api.Release{Stack: "shop", BundleHash: "b", Spec: &api.StackSpec{
			Name: "shop", Services: []*api.ServiceSpec{service("db", db), service("web", web)},
		}},
		Bundle: &api.Bundle{Hash: "b"}, Versions: map[string]string{"web": shortID(web.Id), "db": shortID(db.Id)},
	}}})
}

func TestAWorkerGetsOnlyTheImagesOfItsServices(t *testing.T) {
	c, webLayer, dbLayer := newCluster(t), newLayer(1), newLayer(2)
	web, db := c.store(webLayer, c.a, c.b), c.store(dbLayer, c.a, c.b)
	c.release(web, db)
	const slot, task = "shop/web.1", "shop/web.1#1"
	c.apply(&api.Command{Kind: &api.Command_Changes{Changes: &api.Changes{
		PutSlots: []*api.Slot{{Id: slot, ServiceId: "shop/web", Key: "1", Version: shortID(web.Id)}},
		Create: []*api.Task{{
			Id: task, ServiceId: "shop/web", SlotId: slot, Attempt: 1, Version: shortID(web.Id),
			Desired: api.TaskDesired_TASK_DESIRED_RUN,
			Status:  &api.TaskStatus{TaskId: task, State: api.TaskState_TASK_STATE_PENDING},
		}},
		Change: []*api.TaskChange{{Id: task, NodeId: "w1"}},
	}}})
	for _, step := range []struct {
		at    *testEngine
		node  string
		image *api.Image
		layer layer
		want  connect.Code // 0: it gets the image
	}{
		{c.b, "w1", web, webLayer, 0},
		{c.b, "c", db, dbLayer, 0},
		{c.a, "w1", db, dbLayer, connect.CodePermissionDenied},
		{c.a, "w2", web, webLayer, connect.CodePermissionDenied},
		{c.b, "w2", web, webLayer, connect.CodeUnavailable}, // a follower may not know its task yet
		{c.a, "c", &api.Image{Id: "sha256:0"}, newLayer(3), connect.CodeNotFound},
	} {
		described, describeErr := step.at.client(step.node).DescribeImage(t.Context(),
			connect.NewRequest(&api.DescribeImageRequest{Image: &api.ImageRef{Stack: "shop", Id: step.image.Id}}))
		content, fetchErr := c.fetch(step.at, step.node, step.layer.id())
		if step.want != 0 {
			c.wantCode(describeErr, step.want)
			c.wantCode(fetchErr, step.want)
			continue
		}
		c.must(describeErr)
		c.must(fetchErr)
		if described.Msg.Image.Id != step.image.Id || !bytes.Equal(content, step.layer) {
			t.Errorf("node %s got another image", step.node)
		}
	}
}

func TestAWorkerGetsTheImageWithWhichItLoadsADump(t *testing.T) {
	c, webLayer, dbLayer := newCluster(t), newLayer(1), newLayer(2)
	c.release(c.store(webLayer, c.a, c.b), c.store(dbLayer, c.a, c.b))
	c.apply(&api.Command{Kind: &api.Command_PutBackupTarget{
		PutBackupTarget: &api.BackupTarget{Name: "t", Url: "/t", Sealed: []byte("s")},
	}})
	c.apply(&api.Command{Kind: &api.Command_ChangeBackups{ChangeBackups: &api.ChangeBackups{PutRuns: []*api.BackupRun{{
		Subject: "shop/db", Id: "r", Kind: api.RunRestore, Target: "t", NodeId: "w1",
		Backup: &api.Backup{Spec: &api.BackupSpec{Consistency: api.ConsistencyDump, Service: "db"}},
	}}}}})
	_, err := c.fetch(c.a, "w1", dbLayer.id())
	c.must(err)
	_, err = c.fetch(c.a, "w1", webLayer.id())
	c.wantCode(err, connect.CodePermissionDenied)
	_, err = c.fetch(c.a, "w2", dbLayer.id())
	c.wantCode(err, connect.CodePermissionDenied)
}

func TestAWorkerThatStopsReadingLosesItsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hasTurn atomic.Bool
		hasTurn.Store(true)
		sendWithin := func(delay time.Duration) {
			slowSend := func([]byte) error { <-time.After(delay); return nil }
			require.NoError(t, yieldIfBlocked(slowSend, func() { hasTurn.Store(false) })(nil))
		}
		for range 5 {
			sendWithin(chunkTimeout / 2)
		}
		require.True(t, hasTurn.Load())
		sendWithin(2 * chunkTimeout)
		require.False(t, hasTurn.Load())
	})
}
