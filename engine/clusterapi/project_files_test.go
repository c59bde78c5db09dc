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
	"orch/engine/control/status"
	"orch/engine/spec"
)

// declareFolder declares the translation of a Compose service with a writable folder that has one file.
func (d *desk) declareFolder(digest string) *api.ServiceSpec {
	d.declare(api.PullNever, "web:1")
	svc := d.stack.Services[0]
	svc.Origin, svc.Labels = "compose.yml:2", map[string]string{spec.ComposeSemanticsLabel: "2"}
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
	_, order := d.deployFolder("2")
	require.NotEqual(t, first, d.View().Service("s/web").Version)
	require.Equal(t, api.OrderStartFirst, order)

	d.isUnwritten = false
	r, _ := d.deployFolder("2")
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
	d.preview = &api.FolderPreview{Delivered: []string{"a"}}
	require.Contains(t, fmt.Sprint(d.apply(&api.ApplyRequest{}).Warnings), `gets the changes to "a"`)
	require.Equal(t, api.OrderStopFirst, d.View().ReleaseInForce("s").Spec.Services[0].Update.Order)

	_, order = d.deployFolder("3")
	require.Equal(t, api.OrderStopFirst, order, "a mount from before deliveries keeps its order for good")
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

func TestTasksDoNotOverlapWhereTheyAreToldToSave(t *testing.T) {
	for text, want := range map[string]string{
		"port 6379\ndir /conf\n":        api.OrderStopFirst,
		"--data-dir=/conf/var":          api.OrderStopFirst,
		`{"stateFile": "/conf/s.json"}`: api.OrderStopFirst,
		"SQLite format 3\x00":           api.OrderStopFirst,
		"dir ./\n":                      api.OrderStopFirst,
		"cd /conf && exec app":          api.OrderStopFirst,
		"dir /config":                   api.OrderStartFirst,
		"root /conf; include /conf/*;":  api.OrderStartFirst,
		"--config-dir /conf":            api.OrderStartFirst,
	} {
		d := newDesk(t)
		d.declareFolder("1")
		d.stack.Configs[0].Content = []byte(text)
		d.apply(&api.ApplyRequest{})
		require.Equal(t, want, d.View().ReleaseInForce("s").Spec.Services[0].Update.Order, text)
	}
}

// declareCheckout is like declareFolder, with further files before the first.
func (d *desk) declareCheckout(digest string, others ...string) {
	d.declareFolder(digest)
	vol := d.stack.Volumes[0]
	for _, name := range others {
		d.stack.Configs = append(d.stack.Configs, &api.ConfigSpec{Name: "conf/" + name, Digest: "1"})
		vol.Files = slices.Insert(vol.Files, 0, &api.FileRef{Name: "conf/" + name, Path: name, Digest: "1"})
	}
}

func (d *desk) releasedFiles() (names []string) {
	require.NoError(d, d.world.Advance(time.Minute))
	for _, f := range d.View().ReleaseInForce("s").Spec.Volumes[0].Files {
		names = append(names, f.Path)
	}
	return names
}

func TestAReleaseKeepsTheFilesThatItsCheckoutLacks(t *testing.T) {
	d := newDesk(t)
	d.declareCheckout("1", "a-wal", "up/1", "up/2", "upper")
	d.apply(&api.ApplyRequest{})
	require.Len(t, d.releasedFiles(), 5)

	r, _ := d.deployFolder("1")
	require.False(t, r.Changed)
	require.Contains(t, fmt.Sprint(r.Warnings), "`--prune web:/conf/upper`")

	d.deployFolder("2")
	require.ElementsMatch(t, []string{"a", "up/1", "up/2", "upper"}, d.releasedFiles(), "a log goes with its database")

	d.declareFolder("2")
	d.apply(&api.ApplyRequest{Prune: []string{"s/web:/conf/up/"}})
	require.ElementsMatch(t, []string{"a", "upper"}, d.releasedFiles())

	d.declare(api.PullNever, "other:1")
	d.apply(&api.ApplyRequest{})
	require.NoError(t, d.world.Advance(time.Minute))
	d.deployFolder("2")
	require.ElementsMatch(t, []string{"a", "upper"}, d.releasedFiles(), "after its service was left out for a while")
}

func TestAReleaseRecordsWhichFilesAreNotFromItsCommit(t *testing.T) {
	d := newDesk(t)
	d.declareCheckout("1", "kept")
	d.apply(&api.ApplyRequest{})
	require.Len(t, d.releasedFiles(), 2)

	d.declareCheckout("2", "ignored")
	source := &api.Source{Commit: strings.Repeat("a", 40), Untracked: []string{"conf/ignored", "conf/unknown"}}
	require.Empty(t, d.apply(&api.ApplyRequest{Source: source}).Source.Untracked)
	require.Equal(t, []string{"conf/ignored", "conf/kept"}, d.View().ReleaseInForce("s").Source.Untracked)
}

func TestNobodyIsInvitedToPruneADatabase(t *testing.T) {
	d := newDesk(t)
	d.declareCheckout("1", "app.db", "app.db-wal")
	d.stack.Configs[1].Content = []byte("SQLite format 3\x00")
	d.apply(&api.ApplyRequest{})
	require.Len(t, d.releasedFiles(), 3)
	r, _ := d.deployFolder("2")
	require.NotContains(t, fmt.Sprint(r.Warnings), "--prune")
	require.Len(t, d.releasedFiles(), 3)
}

func TestPruneNeedsAPathInAFolder(t *testing.T) {
	d := newDesk(t)
	for _, entry := range []string{"", "conf/a", "web", "web:/", "web:/config", "web:/conf/../etc", "db:/conf"} {
		d.declareFolder("1")
		request := &api.ApplyRequest{Bundle: &api.Bundle{Hash: "b"}, Prune: []string{entry}}
		_, err := d.Apply(t.Context(), connect.NewRequest(request))
		require.ErrorContains(t, err, "or a path in it: web:/conf", entry)
	}
}

func TestPruneWarnsOfAPathThatDeletesNothing(t *testing.T) {
	d := newDesk(t)
	d.declareCheckout("1", "old")
	d.apply(&api.ApplyRequest{})
	require.Len(t, d.releasedFiles(), 2)
	prune := func(entry string) string {
		d.declareFolder("1")
		return fmt.Sprint(d.apply(&api.ApplyRequest{Prune: []string{entry}}).Warnings)
	}
	require.Contains(t, prune("web:/conf/odl"), `deletes nothing at "/conf/odl", because no release`)
	require.Contains(t, prune("web:/conf/a"), `deletes nothing at "/conf/a", because this checkout has`)
	require.NotContains(t, prune("web:/conf/old"), "deletes nothing")
	require.NotContains(t, prune("web:/conf"), "deletes nothing")
}

func TestAWriteDoesNotHideThatADeploymentRevertsARollback(t *testing.T) {
	d := newDesk(t)
	d.isUnwritten = true
	d.deployFolder("1")
	d.deployFolder("2")
	_, err := d.RollbackStack(t.Context(), connect.NewRequest(&api.RollbackStackRequest{Stack: "s"}))
	require.NoError(t, err)
	require.NoError(t, d.world.Advance(time.Minute))

	d.isUnwritten = false
	d.declareFolder("2")
	planned, err := d.Plan(t.Context(), connect.NewRequest(&api.PlanRequest{Bundle: &api.Bundle{Hash: "b"}}))
	require.NoError(t, err)
	require.Contains(t, fmt.Sprint(planned.Msg.Plan.Warnings), "reverts what an operator has changed: rollback")
	r, _ := d.deployFolder("2")
	require.Contains(t, fmt.Sprint(r.Reverts), "rollback")
}

func TestAPlanIsStaleOnceATaskHasWritten(t *testing.T) {
	d := newDesk(t)
	d.isUnwritten = true
	d.deployFolder("1")
	d.declareFolder("2")
	bundle := &api.Bundle{Hash: "b"}
	planned, err := d.Plan(t.Context(), connect.NewRequest(&api.PlanRequest{Bundle: bundle}))
	require.NoError(t, err)

	d.isUnwritten = false
	d.declareFolder("2")
	plan := planned.Msg.Plan
	request := &api.ApplyRequest{Bundle: bundle, SpecHash: plan.SpecHash, BaseRelease: plan.BaseRelease}
	_, err = d.Apply(t.Context(), connect.NewRequest(request))
	require.ErrorContains(t, err, "or tasks have changed a writable folder")
}

func TestEditsThatWereNeverDeliveredGetANote(t *testing.T) {
	d := newDesk(t)
	notes := func() string {
		return fmt.Sprint(status.Service(d.View(), d.View().Service("s/web"), d.world.Now).Problems)
	}
	d.setAgent(12)
	d.deployFolder("1")
	require.NotContains(t, notes(), "may lack")
	d.deployFolder("2")
	require.Contains(t, notes(), "/conf may lack")
	d.setAgent(api.CommandSet)
	d.deployFolder("3")
	require.NotContains(t, notes(), "may lack")
}

func TestAReleaseNamesWhatNodesHoldBack(t *testing.T) {
	d := newDesk(t)
	d.deployFolder("1")
	d.preview = &api.FolderPreview{
		Held:   []*api.StaleFiles{{Names: []string{`"b"`}, Count: 1, Hold: api.HoldReason_HOLD_REASON_NEW_FILE}},
		Causes: []string{"log"},
	}
	r, _ := d.deployFolder("2")
	require.Regexp(t, `changes to "b".*"log".*orch cp FILE s/web.1:/conf/FILE`, fmt.Sprint(r.Warnings))
}

func TestMakingAFolderReadOnlyNamesWhatItsCheckoutLacks(t *testing.T) {
	d := newDesk(t)
	d.declareCheckout("1", "local.yaml")
	d.apply(&api.ApplyRequest{})
	require.Len(t, d.releasedFiles(), 2)
	d.declareReadOnly()
	require.Contains(t, fmt.Sprint(d.apply(&api.ApplyRequest{}).Warnings), `no longer gets "local.yaml"`)
}

// declareReadOnly declares the folder of declareFolder with :ro.
func (d *desk) declareReadOnly() {
	task := d.declareFolder("1").Task
	task.Mounts = nil
	task.Configs = []*api.FileRef{{Name: "conf/a", Path: "/conf/a", Folder: "/conf", Digest: "1"}}
	d.stack.Volumes = nil
}

func TestMakingAFolderReadOnlyNamesItsData(t *testing.T) {
	for _, written := range [][]string{{"app.db"}, nil} {
		d := newDesk(t)
		d.deployFolder("1")
		d.preview = &api.FolderPreview{Written: written}
		d.declareReadOnly()
		_, err := d.tryDeploy(d.stack, &api.ApplyRequest{})
		if written == nil {
			require.NoError(t, err)
			continue
		}
		require.ErrorContains(t, err, `what tasks have written there: "app.db"`)
		require.ErrorContains(t, err, "--accept empty-data")
		d.declareReadOnly()
		d.apply(&api.ApplyRequest{Accept: []string{api.RiskEmptyData}})
	}
}
