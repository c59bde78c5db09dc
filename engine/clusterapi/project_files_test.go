package clusterapi_test

import (
	"fmt"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// declareFolder declares the translation of a Compose service with a writable folder that has one file.
func (d *desk) declareFolder(digest string) *api.ServiceSpec {
	d.declare(api.PullNever, "web:1")
	svc := d.stack.Services[0]
	svc.Origin, svc.Labels = "compose.yml:2", map[string]string{spec.CorrectedLabel: "2"}
	svc.Task.Mounts = []*api.Mount{{Type: api.MountVolume, Source: "conf", Target: "/conf"}}
	svc.Update = &api.RolloutPolicy{Order: api.OrderStopFirst, Parallelism: "1", OverlapIfUnwritten: true}
	d.stack.Configs = []*api.ConfigSpec{{Name: "conf/a", Digest: digest}}
	d.stack.Volumes = []*api.VolumeSpec{
		{Name: "conf", Files: []*api.FileRef{{Name: "conf/a", Path: "a", Digest: digest}}},
	}
	return svc
}

// deployFolder deploys that, and returns the update's order.
func (d *desk) deployFolder(digest string) (*api.ApplyResponse, string) {
	d.declareFolder(digest)
	r := d.apply(&api.ApplyRequest{})
	require.NoError(d, d.world.Advance(time.Minute))
	return r, d.View().Service("s/web").Spec.Update.Order
}

// setAgent gives the agent of node b a command set.
func (d *desk) setAgent(set uint32) {
	n := proto.CloneOf(d.View().Node("b"))
	n.Facts.CommandSet = set
	_, err := d.Propose(d.Context(), &api.Command{Kind: &api.Command_PutNode{PutNode: n}})
	require.NoError(d, err)
}

func TestTasksOverlapUntilTheyWriteToAProjectsFolder(t *testing.T) {
	d := newDesk(t)
	d.isUnwritten = true
	d.deployFolder("1")
	first := d.View().Service("s/web").Version
	r, order := d.deployFolder("2")
	require.NotEqual(t, first, d.View().Service("s/web").Version)
	require.Equal(t, api.OrderStartFirst, order)
	require.Contains(t, fmt.Sprint(r.Warnings), "gets the changes to a,")

	d.isUnwritten = false
	r, _ = d.deployFolder("2")
	require.False(t, r.Changed)
	_, err := d.RestartService(t.Context(), connect.NewRequest(&api.RestartServiceRequest{Service: "s/web"}))
	require.NoError(t, err)
	require.Equal(t, api.OrderStopFirst, d.View().ReleaseInForce("s").Spec.Services[0].Update.Order)
}

func TestEditsWaitForOldAgentsAndThenForAChange(t *testing.T) {
	d := newDesk(t)
	d.isUnwritten = true
	d.setAgent(12)
	d.deployFolder("1")
	r, order := d.deployFolder("2")
	require.Equal(t, api.OrderStopFirst, order)
	require.Contains(t, fmt.Sprint(r.Warnings), "does NOT get the changes to a")

	d.setAgent(api.CommandSet)
	r, _ = d.deployFolder("2")
	require.False(t, r.Changed)
	d.declareFolder("2").Task.Env = map[string]string{"A": "b"}
	require.Contains(t, fmt.Sprint(d.apply(&api.ApplyRequest{}).Warnings), "gets the changes to a,")
}

func TestAnOldCLITakesNoVolumeAway(t *testing.T) {
	d := newDesk(t)
	d.deployFolder("1")
	d.declareFolder("2").Labels = nil
	require.ErrorContains(t, d.refusal(), "upgrade orch on this machine")

	d = newDesk(t)
	d.publish("db:1", "/data")
	d.keeping("db:1")
	d.declare(api.PullMissing, "db:1")
	d.stack.Services[0].Origin = "compose.yml:2"
	require.Empty(t, d.apply(&api.ApplyRequest{}).Detached)
	d.keeps("/data")
}

func TestAServicesRollbackTakesItsFolderBack(t *testing.T) {
	d := newDesk(t)
	d.deployFolder("1")
	d.deployFolder("2")
	_, err := d.RollbackService(t.Context(), connect.NewRequest(&api.RollbackServiceRequest{Service: "s/web"}))
	require.NoError(t, err)
	stack := d.View().ReleaseInForce("s").Spec
	require.Equal(t, "1", stack.Volumes[0].Files[0].Digest)
	require.Equal(t, "1", stack.Configs[0].Digest)
}

func TestAFolderThatIsNotSentChangesNothing(t *testing.T) {
	d := newDesk(t)
	d.deployFolder("1")
	d.declareFolder("2")
	d.stack.Configs, d.stack.Volumes[0].Files = nil, nil
	require.False(t, d.apply(&api.ApplyRequest{}).Changed)
}

func TestTasksNeverOverlapOnAFolderForData(t *testing.T) {
	d := newDesk(t)
	d.declareFolder("1").Task.Mounts[0].Target = "/data"
	d.apply(&api.ApplyRequest{})
	require.Equal(t, api.OrderStopFirst, d.View().ReleaseInForce("s").Spec.Services[0].Update.Order)
}
