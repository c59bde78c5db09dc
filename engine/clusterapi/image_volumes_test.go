package clusterapi_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// publish gives a tag a digest and VOLUMEs.
func (d *desk) publish(tag string, volumes ...string) {
	d.tags[tag] = &api.ImageDigest{Digest: "sha256:1"}
	d.tags[tag+"@sha256:1"] = &api.ImageDigest{Described: true, Volumes: volumes}
}

// keeping deploys a service that keeps the VOLUMEs of its image.
func (d *desk) keeping(image string, mounts ...*api.Mount) *api.ApplyResponse {
	d.Helper()
	d.declare(api.PullMissing, image)
	svc := d.stack.Services[0]
	svc.Task.KeepImageVolumes, svc.Task.Mounts = true, mounts
	svc.Update = &api.RolloutPolicy{Order: api.OrderStartFirst, Parallelism: "1"}
	d.asked = nil
	r := d.apply(&api.ApplyRequest{Accept: []string{api.RiskEmptyData}})
	if err := d.world.Advance(time.Minute); err != nil {
		d.Fatal(err)
	}
	return r
}

func (d *desk) keeps(want ...string) {
	d.Helper()
	stack := d.View().ReleaseInForce("s").Spec
	got := spec.ImageVolumePaths(stack.Services[0].Task)
	if !slices.Equal(got, want) || len(stack.Volumes) != len(want) {
		d.Errorf("it keeps %q in %v, want %q", got, stack.Volumes, want)
	}
}

func TestVolumesOfImagesFollowTheirReleases(t *testing.T) {
	d := newDesk(t)
	tmp := &api.Mount{Type: api.MountTmpfs, Target: "/spool"}
	d.publish("db:1", "/data/", "/spool", "relative")
	d.keeping("db:1", tmp)
	d.keeps("/data")
	svc := d.View().Service("s/db").Spec
	name := spec.Shown(svc.Task.Mounts[0].Source)
	if name != "db-data-f3a7f6-{slot}" || svc.Update.Order != "stop-first" {
		t.Errorf("it has the volume %s, and is updated %s", name, svc.Update.Order)
	}

	if r := d.keeping("db:1", tmp); r.Changed || len(d.asked) > 1 {
		t.Errorf("the same playbook changed %v, and %v asked the registry", r.Changes, d.asked)
	}
	clear(d.tags)
	if r := d.keeping("db:1", tmp); r.Changed || len(r.Warnings) > 0 {
		t.Errorf("during an outage, the same playbook changed %v, and said %q", r.Changes, r.Warnings)
	}

	d.tags["db:2"] = &api.ImageDigest{Digest: "sha256:1"}
	if r := d.keeping("db:2", tmp); !strings.Contains(fmt.Sprint(r.Warnings), "cannot find out which VOLUMEs") {
		t.Errorf("for an image that can't be read, it said %q", r.Warnings)
	}
	d.keeps("/data")

	d.publish("db:3", "/var/data", "/spool")
	if r := d.keeping("db:3", tmp); len(r.Detached) != 1 || !r.Detached[0].StartsEmpty {
		t.Errorf("for a VOLUME that has moved, it reported %v", r.Detached)
	}
	d.keeps("/var/data")
	d.keeping("db:3")
	d.keeps("/spool", "/var/data")
	if r := d.keeping("db:3", tmp); len(r.Detached) != 1 || !r.Detached[0].StartsEmpty {
		t.Errorf("for a mount in the place of a VOLUME, it reported %v", r.Detached)
	}

	back := connect.NewRequest(&api.RollbackStackRequest{Stack: "s", Release: 1})
	if _, err := d.RollbackStack(t.Context(), back); err != nil {
		t.Fatal(err)
	}
	d.keeps("/data")
}

func TestLookingUpImages(t *testing.T) {
	d := newDesk(t)
	d.tags["found:1"] = &api.ImageDigest{Digest: "sha256:1"}
	d.tags["local:1"] = &api.ImageDigest{Local: true}
	d.tags["absent:1"] = &api.ImageDigest{Problem: "404", Absent: true}
	d.tags["denied:1"] = &api.ImageDigest{Problem: "401"}
	d.tags["silent:1"] = &api.ImageDigest{Problem: "no response within 4s", Silent: true}
	d.declare(api.PullMissing, "found:1", "local:1", "absent:1", "denied:1", "unasked:1", "silent:1")
	r, err := d.FindImages(t.Context(), connect.NewRequest(&api.FindImagesRequest{Spec: d.stack, LookUp: true}))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, l := range r.Msg.Lookups {
		got = append(got, fmt.Sprintf("%s %q %t", l.Image, l.Problem, l.Absent))
		require.Equal(t, l.Image == "unasked:1" || l.Image == "silent:1", l.Unknown != "", l.Image)
	}
	want := []string{
		`found:1 "" false`, `local:1 "" false`, `absent:1 "node a: 404" true`, `denied:1 "node a: 401" false`,
		`unasked:1 "" false`, `silent:1 "" false`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

// refusal returns why the declared stack can't be deployed, or nil.
func (d *desk) refusal() error {
	_, err := d.Apply(d.Context(), connect.NewRequest(&api.ApplyRequest{Bundle: &api.Bundle{Hash: "b"}}))
	return err
}

func TestASidecarSharesNoVolumeOfAnImage(t *testing.T) {
	d := newDesk(t)
	d.publish("db:1", "/data/")
	d.publish("tap:1", "/data")
	d.declare(api.PullMissing, "db:1")
	task := d.stack.Services[0].Task
	task.KeepImageVolumes = true
	task.Sidecars = []*api.Sidecar{
		{Name: "tap", Start: "after", Restart: "alone", Task: &api.TaskSpec{Runtime: "docker", Image: "tap:1"}},
	}
	require.ErrorContains(t, d.refusal(), "the images of db and db/tap both have the VOLUME /data")
	task.Mounts = []*api.Mount{{Type: api.MountTmpfs, Target: "/data"}}
	require.NoError(t, d.refusal())
}

func TestTheVolumeOfAnImageNeedsATaskToStop(t *testing.T) {
	d := newDesk(t)
	d.publish("db:1", "/data")
	d.declare(api.PullMissing, "db:1")
	svc := d.stack.Services[0]
	svc.Task.KeepImageVolumes = true
	keepsAll := &api.RolloutPolicy{Order: api.OrderStartFirst, Parallelism: "1", MinAvailable: "100%"}
	svc.Update = keepsAll
	require.ErrorContains(t, d.refusal(), "min_available = 100% in its update lets no task stop")
	svc.Update, svc.Rollback = nil, keepsAll
	require.ErrorContains(t, d.refusal(), "in its rollback")
	svc.Replicas, svc.Rollback.MinAvailable = 2, "1"
	require.NoError(t, d.refusal())
}

func TestARollbackKeepsTheVolumesOfImages(t *testing.T) {
	for _, isWholeStack := range []bool{true, false} {
		d := newDesk(t)
		d.publish("db:1", "/data")
		d.declare(api.PullMissing, "db:1")
		d.stack.Services[0].Update = &api.RolloutPolicy{Order: api.OrderStartFirst, Parallelism: "1"}
		d.apply(&api.ApplyRequest{})
		require.NoError(t, d.world.Advance(time.Minute))
		d.publish("db:2", "/data")
		d.keeping("db:2")
		r, err := d.RollbackService(t.Context(), connect.NewRequest(&api.RollbackServiceRequest{
			Service: "s/db", Confirm: isWholeStack,
		}))
		if require.NoError(t, err); isWholeStack {
			r, err = d.RollbackStack(t.Context(), connect.NewRequest(&api.RollbackStackRequest{Stack: "s"}))
		}
		require.NoError(t, err)
		require.Empty(t, r.Msg.Detached)
		require.NoError(t, d.world.Advance(time.Minute))
		d.keeps("/data")
		svc := d.View().Service("s/db").Spec
		require.Equal(t, "db:1", spec.WithoutDigest(svc.Task.Image))
		require.Equal(t, api.OrderStopFirst, state.RollbackPolicy(svc).Order)
	}
}

func TestAScratchPathGetsNoVolume(t *testing.T) {
	d := newDesk(t)
	d.publish("web:1", "/tmp/", "/var/run/php")
	require.Empty(t, d.keeping("web:1").Warnings)
	d.keeps()
	require.Equal(t, api.OrderStartFirst, d.View().Service("s/web").Spec.Update.Order)
}

func TestAScratchPathKeepsItsVolumeUntilItIsGivenUp(t *testing.T) {
	d := newDesk(t)
	d.publish("web:1", "/tmp")
	d.publish("web:2", "/tmp")
	d.setAgent(12)
	d.keeping("web:1")
	d.setAgent(api.CommandSet)
	r := d.keeping("web:1")
	require.False(t, r.Changed)
	d.keeping("web:2")
	d.keeps("/tmp")
	d.declare(api.PullMissing, "web:2")
	d.stack.Services[0].DiscardsImageVolumes = true
	require.Empty(t, d.apply(&api.ApplyRequest{}).Detached)
	d.keeps()
}

func TestOnlyAWrittenVolumeOfAnImageIsAskedAbout(t *testing.T) {
	for _, isUnwritten := range []bool{true, false} {
		d := withDataInContainer(t)
		d.isUnwritten = isUnwritten
		older := proto.CloneOf(d.View().Node(d.newestTask().NodeId))
		older.Facts.CommandSet = 14 // it can't copy the data
		_, err := d.Propose(t.Context(), &api.Command{Kind: &api.Command_PutNode{PutNode: older}})
		require.NoError(t, err)
		require.Equal(t, isUnwritten, len(d.keeping("db:1").Detached) == 0)
	}
}
