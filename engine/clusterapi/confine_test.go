package clusterapi_test

import (
	"context"
	"slices"
	"sync"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/engine/security/seal"
)

// confinedDesk has an operator ci, who is limited to the stacks s*.
type confinedDesk struct {
	*desk
	ci context.Context
}

func newConfinedDesk(t *testing.T) confinedDesk {
	d := confinedDesk{newDesk(t), ca.With(t.Context(), ca.Identity{Role: ca.Operator, ID: "ci"})}
	d.Key = seal.NewKey()
	if d.View().Cluster() == nil {
		d.commit(&api.Command{Kind: &api.Command_PutCluster{PutCluster: &api.Cluster{Id: "c"}}})
	}
	d.commit(&api.Command{Kind: &api.Command_PutOperator{PutOperator: &api.Operator{
		Name: "ci", Role: api.RoleDeploy, KeyDigest: "k", Stacks: []string{"s*"},
	}}})
	return d
}

func (d confinedDesk) commit(c *api.Command) {
	d.Helper()
	_, err := d.Propose(d.Context(), c)
	require.NoError(d, err)
}

func (d confinedDesk) allow(a *api.Allowance) {
	a.Holder, a.Epoch = "ci", d.View().Allowance("ci").GetEpoch()
	d.commit(&api.Command{Kind: &api.Command_PutAllowances{PutAllowances: &api.PutAllowances{
		Allowances: []*api.Allowance{a}, Recorded: !d.View().Cluster().GetGrantsRecorded(),
	}}})
}

func (d confinedDesk) deploy(s *api.StackSpec) error {
	d.stack = proto.CloneOf(s)
	_, err := d.Apply(d.ci, connect.NewRequest(&api.ApplyRequest{Bundle: &api.Bundle{Hash: s.Name}}))
	return err
}

func (d confinedDesk) confinedTo() string {
	return d.View().Release("s", d.View().Stack("s").Release).ConfinedTo
}

func privilegedService(name string) *api.ServiceSpec {
	s := container(name)
	s.Task.Privileged = true
	return s
}

func errorOf[T any](_ T, err error) error { return err }

func TestEveryCommandOfAConfinedOperatorNeedsTheGrants(t *testing.T) {
	d := newConfinedDesk(t)
	d.allow(&api.Allowance{})
	job := privilegedService("job")
	job.Mode, job.Job = api.ModeJob, &api.JobPolicy{OnDemand: true, Completions: 1}
	s := stackOf("s", privilegedService("agent"), job, container("web"))
	s.Secrets = []*api.SecretSpec{{Name: "pw", Generate: 8}}
	d.must(proto.CloneOf(s))
	s.Services[0].Task.Command = []string{"second"}
	d.must(proto.CloneOf(s))
	enter := func(target string) error {
		return errorOf(d.OpenTunnel(d.ci, connect.NewRequest(&api.OpenTunnelRequest{Target: target})))
	}
	before := d.View().Index()
	d.asked = nil
	for name, err := range map[string]error{
		"run":  d.deploy(s),
		"plan": errorOf(d.Plan(d.ci, connect.NewRequest(&api.PlanRequest{Bundle: &api.Bundle{Hash: "s"}}))),
		"scale": errorOf(d.ScaleService(d.ci,
			connect.NewRequest(&api.ScaleServiceRequest{Service: "s/agent", Replicas: 2}))),
		"restart": errorOf(d.RestartService(d.ci, connect.NewRequest(&api.RestartServiceRequest{Service: "s/agent"}))),
		"update": errorOf(d.UpdateService(d.ci, connect.NewRequest(&api.UpdateServiceRequest{
			Service: "s/agent", Fields: []*api.FieldChange{{Path: "task.image", New: `"other:1"`}},
		}))),
		"rollback": errorOf(d.RollbackStack(d.ci, connect.NewRequest(&api.RollbackStackRequest{Stack: "s"}))),
		"rollback of a service": errorOf(d.RollbackService(d.ci,
			connect.NewRequest(&api.RollbackServiceRequest{Service: "s/agent"}))),
		"build": errorOf(d.FindImages(d.ci, connect.NewRequest(&api.FindImagesRequest{Spec: s}))),
		"exec":  enter("s/agent"),
		"job run": errorOf(d.RunJob(d.ci,
			connect.NewRequest(&api.RunJobRequest{Job: "s/job", Command: []string{"sh"}}))),
	} {
		require.ErrorContains(t, err, "`orch operator allow ci privileged`", name)
		require.Equal(t, connect.CodePermissionDenied, connect.CodeOf(err), name)
	}
	require.Equal(t, before, d.View().Index(), "a refusal has changed the state")
	require.Empty(t, d.asked)
	require.ErrorContains(t, enter("s/web"), "there is no engine", "the other service may be entered")
	inspect := func(id string) *api.InspectServiceResponse {
		r, err := d.InspectService(d.ci, connect.NewRequest(&api.InspectServiceRequest{Service: id}))
		require.NoError(t, err)
		return r.Msg
	}
	require.Contains(t, inspect("s/web").DeployRefusal, "`orch operator allow ci privileged`")
	require.Contains(t, inspect("s/agent").ClosedVersions, d.View().Service("s/agent").Version)
	require.Empty(t, inspect("s/web").ClosedVersions)

	d.allow(&api.Allowance{Grants: []string{"privileged"}})
	require.Empty(t, inspect("s/web").DeployRefusal)
	require.NotContains(t, inspect("s/agent").ClosedVersions, d.View().Service("s/agent").Version)
	require.ErrorContains(t, enter("s/agent"), "there is no engine")
	s.Services[0].Task.Command = []string{"third"}
	require.NoError(t, d.deploy(s))
}

func TestWhatStacksUseIsGrantedUntilGrantsAreRecorded(t *testing.T) {
	d := newConfinedDesk(t)
	d.must(stackOf("s", privilegedService("agent")))
	d.must(stackOf("other", program("p")))
	require.NoError(t, d.deploy(stackOf("s", privilegedService("renamed"))))
	require.ErrorContains(t, d.deploy(stackOf("s", program("p"))), "allow ci process")
	require.ErrorContains(t, d.deploy(stackOf("other", program("p"))), "may only change the stacks")
	d.allow(&api.Allowance{})
	require.ErrorContains(t, d.deploy(stackOf("s", privilegedService("agent"))), "allow ci privileged")
	require.NoError(t, d.deploy(stackOf("s", container("agent"))))
}

func TestAReleaseStaysConfinedUntilAnAdminGivesAPlaybook(t *testing.T) {
	d := newConfinedDesk(t)
	require.NoError(t, d.deploy(stackOf("s", container("web"))))
	require.Equal(t, "ci", d.confinedTo())
	_, err := d.ScaleService(t.Context(), connect.NewRequest(&api.ScaleServiceRequest{Service: "s/web", Replicas: 2}))
	require.NoError(t, err)
	require.Equal(t, "ci", d.confinedTo())
	d.must(stackOf("s", container("web")))
	require.Empty(t, d.confinedTo())
	_, err = d.UpdateService(d.ci, connect.NewRequest(&api.UpdateServiceRequest{
		Service: "s/web", Fields: []*api.FieldChange{{Path: "task.user", New: `"1"`}},
	}))
	require.NoError(t, err)
	require.Equal(t, "ci", d.confinedTo())

	// The admin's release would use the operator's values of secrets, such as the URL of a webhook.
	admins := d.View().Stack("s").Release - 1
	_, err = d.RollbackStack(t.Context(), connect.NewRequest(&api.RollbackStackRequest{Stack: "s", Release: admins}))
	require.NoError(t, err)
	require.Equal(t, "ci", d.confinedTo())
	d.must(stackOf("s", container("web"))) // the same playbook, but from an admin
	require.Empty(t, d.confinedTo())
}

func TestAVolumeKeepsTheReachOfItsOptions(t *testing.T) {
	d := newConfinedDesk(t)
	d.allow(&api.Allowance{})
	s := stackOf("s", container("web"))
	s.Volumes = []*api.VolumeSpec{{Name: "v", Options: map[string]string{"o": "bind", "device": "/srv/x"}}}
	d.must(proto.CloneOf(s))
	s.Volumes[0].Options = nil
	require.ErrorContains(t, d.deploy(s), "as release 1 declared it")
}

func TestOwnStacksShareWithoutGrantsAndCountTowardLimits(t *testing.T) {
	d := newConfinedDesk(t)
	d.allow(&api.Allowance{Stacks: 2})
	d.must(stackOf("other", container("db", "net!")))
	require.NoError(t, d.deploy(stackOf("s", container("db", "net!"))))
	require.ErrorContains(t, d.deploy(stackOf("s2", container("web", "other/net"))), "allow ci network:other/net")
	require.NoError(t, d.deploy(stackOf("s2", reads(container("web", "s/net"), "s/db", 5432))))
	require.ErrorContains(t, d.deploy(stackOf("s3")), "the number of stacks is 2")
}

// meanwhile is a cluster in which something happens while a node resolves a tag.
type meanwhile struct {
	*desk
	happens func()
}

func (m meanwhile) Ask(ctx context.Context, node string, query *api.Ask) (*api.Answer, error) {
	if !query.GetImage().GetDescribe() { // the release that happens meanwhile asks that, too
		m.happens()
	}
	return m.desk.Ask(ctx, node, query)
}

func TestConcurrentReleasesStayWithinLimits(t *testing.T) {
	d := newConfinedDesk(t)
	d.allow(&api.Allowance{Stacks: 1})
	d.Nodes = meanwhile{d.desk, sync.OnceFunc(func() { assert.NoError(t, d.deploy(stackOf("s2"))) })}
	web := container("web")
	web.Task.Pull = api.PullMissing
	require.ErrorContains(t, d.deploy(stackOf("s", web)), "the number of stacks is 1")
}

func TestAPlanHasTheReachesOfChangedServices(t *testing.T) {
	d := newDesk(t)
	d.must(stackOf("s", privilegedService("changed"), privilegedService("same")))
	d.stack = stackOf("s", privilegedService("changed"), program("new"), privilegedService("same"))
	d.stack.Services[0].Task.User = "1"
	var got []string
	for _, r := range d.plan().Reaches {
		got = append(got, r.Service+" "+r.Grant)
	}
	require.Equal(t, []string{"changed privileged", "new process"}, got)
}

func TestAFolderOfANodeIsOnlyExportedWithItsGrant(t *testing.T) {
	d := newConfinedDesk(t)
	d.allow(&api.Allowance{})
	s := stackOf("s", container("web"))
	s.Services[0].Task.Mounts = []*api.Mount{{Type: api.MountBind, Source: "/srv/x", Target: "/x"}}
	d.must(s)
	if !slices.ContainsFunc(d.View().Volumes(), func(v *api.Volume) bool { return v.Id == "s//srv/x" }) {
		d.commit(&api.Command{Kind: &api.Command_ChangeVolumes{ChangeVolumes: &api.ChangeVolumes{
			Put: []*api.Volume{{Id: "s//srv/x", Number: 1, NodeId: "a", NodeName: "a", Exists: true}},
		}}})
	}
	export := connect.NewRequest(&api.OpenTunnelRequest{Target: "s//srv/x", Archive: &api.TunnelArchive{}})
	require.ErrorContains(t, errorOf(d.OpenTunnel(d.ci, export)), "allow ci bind:/srv/x")
	d.allow(&api.Allowance{Grants: []string{"bind:/srv/x"}})
	require.ErrorContains(t, errorOf(d.OpenTunnel(d.ci, export)), "there is no engine")
}
