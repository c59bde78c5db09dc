package web

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"html"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// storageCluster has a volume with a backup, a copy in the trash, and images. Each change succeeds at once.
type storageCluster struct {
	*cluster
	volume   *api.VolumeStatus
	backup   *api.Backup
	unused   []*api.NodeImage
	listErr  error
	requests []proto.Message // that have changed something
}

func newStorageCluster() *storageCluster {
	row := &api.Volume{Id: "shop/data", NodeId: "n", NodeName: "n1", Generation: 1, Exists: true, Kind: "managed"}
	return &storageCluster{
		cluster: newFake(1),
		volume:  &api.VolumeStatus{Id: row.Id, Node: "n1", Condition: api.VolumeOK, Row: row, Place: evil},
		backup:  &api.Backup{Subject: row.Id, Id: "aaaaaaaa11", TakenAt: timestamppb.New(time.Unix(1e9, 0)), By: evil},
		unused:  []*api.NodeImage{{Key: "redis:7" + evil, Node: "n1"}},
	}
}

func (c *storageCluster) browser(t *testing.T) *browser {
	logins, key := SingleUseLogins(c)
	b := visit(t, listen(t, logins))
	b.get("/login?key=" + key)
	return b
}

// edit changes the cluster, but not what it has returned before.
func (c *storageCluster) edit(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.volume, c.backup = proto.CloneOf(c.volume), proto.CloneOf(c.backup)
	change()
}

// replace records a request that gives the volume another generation.
func (c *storageCluster) replace(request proto.Message) {
	c.edit(func() { c.requests, c.volume.Row.Generation = append(c.requests, request), c.volume.Row.Generation+1 })
}

func (c *storageCluster) now() (v *api.VolumeStatus, b *api.Backup) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.volume, c.backup
}

func (c *storageCluster) Info(
	context.Context, *connect.Request[api.InfoRequest],
) (*connect.Response[api.InfoResponse], error) {
	return respond(c.cluster, &api.InfoResponse{Cluster: &api.Cluster{VolumesRecorded: true}, Role: c.role})
}

func (c *storageCluster) ListVolumes(
	_ context.Context, r *connect.Request[api.ListVolumesRequest],
) (*connect.Response[api.ListVolumesResponse], error) {
	v, _ := c.now()
	if r.Msg.Trash {
		trash := &api.VolumeTrash{Reason: evil, At: timestamppb.Now()}
		v = &api.VolumeStatus{Id: v.Id, Node: "n1", Row: &api.Volume{Id: v.Id, Trash: trash}}
	}
	return connect.NewResponse(&api.ListVolumesResponse{Volumes: []*api.VolumeStatus{v}}), c.listErr
}

func (c *storageCluster) ListBackups(
	_ context.Context, r *connect.Request[api.ListBackupsRequest],
) (*connect.Response[api.ListBackupsResponse], error) {
	_, b := c.now()
	if cmp.Or(r.Msg.Subject, b.Subject) != b.Subject {
		return nil, connect.NewError(connect.CodeNotFound, errors.New("no backups"))
	}
	return respond(c.cluster, &api.ListBackupsResponse{Backups: []*api.Backup{b}, Statuses: []*api.BackupStatus{
		{Subject: b.Subject, Node: "n1", State: api.BackupLate, Problem: evil, Last: b, Count: 1},
	}})
}

func (c *storageCluster) ListBackupTargets(
	context.Context, *connect.Request[api.ListBackupTargetsRequest],
) (*connect.Response[api.ListBackupTargetsResponse], error) {
	return respond(c.cluster, &api.ListBackupTargetsResponse{Targets: []*api.BackupTarget{
		{Name: "a", Url: "s3:s3.test/bucket"}, {Name: "b", Url: "s3:https://key:hunter2@s3.test/bucket"},
	}})
}

func (c *storageCluster) RunBackup(
	_ context.Context, r *connect.Request[api.RunBackupRequest],
) (*connect.Response[api.RunBackupResponse], error) {
	c.edit(func() { c.requests = append(c.requests, r.Msg) })
	return respond(c.cluster, &api.RunBackupResponse{})
}

func (c *storageCluster) PlanVolumeMove(
	_ context.Context, r *connect.Request[api.MoveVolumeRequest],
) (*connect.Response[api.VolumeMove], error) {
	v, _ := c.now()
	move := &api.VolumeMove{
		From: "n1", To: cmp.Or(r.Msg.To, "n2"), Volumes: []*api.VolumeStatus{v}, Slots: []string{evil},
	}
	if v.Row.Busy() {
		move.Operation = v.Row.Operation.Id
	}
	return respond(c.cluster, move)
}

func (c *storageCluster) MoveVolume(
	_ context.Context, r *connect.Request[api.MoveVolumeRequest],
) (*connect.Response[api.VolumeMove], error) {
	c.replace(r.Msg)
	return respond(c.cluster, &api.VolumeMove{})
}

func (c *storageCluster) PlanVolumeRestore(
	context.Context, *connect.Request[api.RestoreVolumeRequest],
) (*connect.Response[api.VolumeRestore], error) {
	v, b := c.now()
	return respond(c.cluster, &api.VolumeRestore{
		Move: &api.VolumeMove{From: "n1", To: "n2", Volumes: []*api.VolumeStatus{v}}, Warnings: []string{evil},
		Volumes: []*api.RestoredVolume{{Id: v.Id, Backup: b, WrittenUntil: timestamppb.New(time.Unix(1e9+90, 0))}},
	})
}

func (c *storageCluster) RestoreVolume(
	_ context.Context, r *connect.Request[api.RestoreVolumeRequest],
) (*connect.Response[api.VolumeRestore], error) {
	c.replace(r.Msg)
	return respond(c.cluster, &api.VolumeRestore{})
}

func (c *storageCluster) UndeleteVolume(
	_ context.Context, r *connect.Request[api.VolumeRequest],
) (*connect.Response[api.VolumeResponse], error) {
	v, _ := c.now()
	if !r.Msg.DryRun {
		c.replace(r.Msg)
	}
	replaced := proto.CloneOf(v.Row)
	replaced.Trash = &api.VolumeTrash{}
	return respond(c.cluster, &api.VolumeResponse{Volumes: []*api.Volume{{Id: v.Id, NodeName: evil}, replaced}})
}

func (c *storageCluster) CancelVolumeOperation(
	_ context.Context, r *connect.Request[api.VolumeRequest],
) (*connect.Response[api.VolumeResponse], error) {
	c.edit(func() { c.requests = append(c.requests, r.Msg) })
	return respond(c.cluster, &api.VolumeResponse{})
}

func (c *storageCluster) WatchVolumeOperation(
	context.Context, *connect.Request[api.WatchVolumeOperationRequest],
) (*connect.ServerStreamForClient[api.VolumeOperationStatus], error) {
	return nil, errors.New("no stream")
}

func (c *storageCluster) ListImages(
	context.Context, *connect.Request[api.ListImagesRequest],
) (*connect.Response[api.ListImagesResponse], error) {
	return respond(c.cluster, &api.ListImagesResponse{
		Engines: 3, Silent: []string{"n3"}, Pulled: c.unused,
		Images: []*api.ListedImage{{Image: &api.Image{Stack: "shop"}, Names: []string{evil}, Releases: []uint64{1, 2}}},
	})
}

func (c *storageCluster) PlanImagePrune(
	context.Context, *connect.Request[api.PlanImagePruneRequest],
) (*connect.Response[api.PlanImagePruneResponse], error) {
	return respond(c.cluster, &api.PlanImagePruneResponse{Prune: &api.ImagePrune{OnNodes: c.unused}})
}

func (c *storageCluster) PruneImages(
	_ context.Context, r *connect.Request[api.PruneImagesRequest],
) (*connect.Response[api.PruneImagesResponse], error) {
	c.edit(func() { c.requests, c.unused = append(c.requests, r.Msg), nil })
	return respond(c.cluster, &api.PruneImagesResponse{Removed: &api.ImagePrune{
		OnNodes: []*api.NodeImage{{Key: "redis:7", Node: "n1", Error: "it is busy"}},
	}})
}

// storageForm returns the fields of the form for an action on a page, as a browser would send them.
func storageForm(b *browser, path, action string) url.Values {
	b.Helper()
	_, text := b.get(path)
	_, text, found := strings.Cut(text, fmt.Sprintf(`name="action" value=%q`, action))
	if !found {
		b.Fatalf("%s has no action %s", path, action)
	}
	text, _, _ = strings.Cut(text, "</form>")
	form := url.Values{"action": {action}}
	for _, m := range regexp.MustCompile(`name="([^"]*)"[^>]* value="([^"]*)"`).FindAllStringSubmatch(text, -1) {
		form.Add(m[1], html.UnescapeString(m[2]))
	}
	return form
}
