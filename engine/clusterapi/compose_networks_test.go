package clusterapi_test

import (
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

// project returns the stack of a Compose file with one service on one network.
func project(name, service string, n *api.NetworkSpec, aliases ...string) *api.StackSpec {
	svc := container(service, n.Name)
	svc.ComposeProject, svc.Aliases = name, aliases
	return &api.StackSpec{Name: name, Services: []*api.ServiceSpec{svc}, Networks: []*api.NetworkSpec{n}}
}

func externalNetwork(name string) *api.NetworkSpec {
	return &api.NetworkSpec{Name: name, External: true}
}

// withDockerNetworks lets all nodes report networks.
func (d confinedDesk) withDockerNetworks(names ...string) {
	for _, n := range d.View().Nodes() {
		n = proto.CloneOf(n)
		for _, r := range n.Facts.Runtimes {
			r.Networks = append([]string{"bridge"}, names...)
		}
		d.commit(&api.Command{Kind: &api.Command_PutNode{PutNode: n}})
	}
}

func (d confinedDesk) declared(stack string) *api.ServiceSpec {
	return d.View().Release(stack, d.View().Stack(stack).Release).Spec.Services[0]
}

func TestAProjectJoinsTheNetworkOfAnother(t *testing.T) {
	d := newConfinedDesk(t)
	d.withDockerNetworks()
	site := func() *api.StackSpec { return project("site", "app", externalNetwork("edge")) }
	require.ErrorContains(t, errorOf(d.run(site(), false)), "deploy the project that creates it first")
	d.must(project("proxy", "proxy", &api.NetworkSpec{Name: "front", ComposeName: "edge"}))
	d.must(site())
	assert.Equal(t, []string{"proxy/front"}, d.declared("site").Task.Networks)
	assert.Positive(t, d.View().Service("site/app").NamedSince["proxy/front"])

	d.withDockerNetworks("edge")
	d.must(site())
	assert.EqualValues(t, 1, d.View().Stack("site").Release, "it stays on the network that it has joined")
	assert.ErrorContains(t, errorOf(d.run(stackOf("playbook", container("web", "proxy/front")), false)),
		"doesn't share it")
	assert.ErrorContains(t, errorOf(d.run(project("proxy", "proxy", &api.NetworkSpec{Name: "front"}), false)),
		"is used by site/app")
	assert.ErrorContains(t, errorOf(d.SetStack(d.Context(),
		connect.NewRequest(&api.SetStackRequest{Name: "proxy", Action: api.StackRemove}))), "is used by site/app")

	d.must(project("db", "db", &api.NetworkSpec{Name: "default"}))
	d.must(project("tool", "tool", externalNetwork("db_default")))
	assert.Equal(t, []string{"db/default"}, d.declared("tool").Task.Networks)
}

func TestAProjectOnANetworkOfDocker(t *testing.T) {
	d := newConfinedDesk(t)
	d.withDockerNetworks("shared")
	d.must(project("other", "web", &api.NetworkSpec{Name: "shared", ComposeName: "shared"}))
	r, err := d.run(project("left", "my-app", externalNetwork("shared"), "my_app", "front"), false)
	require.NoError(t, err)
	assert.Contains(t, strings.Join(r.Warnings, "\n"), `isn't connected to the one that stack "other" creates`)
	assert.Contains(t, strings.Join(r.Warnings, "\n"), "`orch stack stop`")
	task := api.TaskNames{Slot: "2"}.FillSpec(d.declared("left").Task)
	assert.Equal(t, []string{"shared", "_shared"}, task.Networks)
	assert.Subset(t, task.DockerAliases, []string{"my_app", "front", "left-my_app-2", "left_my_app_2", "left_my_app"})
	assert.True(t, d.View().Network("left/_shared").Spec.Internal)
}

func TestTeamsAndTheNetworksOfProjects(t *testing.T) {
	d := newConfinedDesk(t)
	d.withDockerNetworks()
	d.allow(&api.Allowance{})
	require.NoError(t, d.deploy(project("s1", "web", &api.NetworkSpec{Name: "n", ComposeName: "lure"}, "example.com")))
	require.NoError(t, d.deploy(project("s2", "web", externalNetwork("lure"))), "a team's own stacks")
	assert.ErrorContains(t, errorOf(d.run(project("admin", "web", externalNetwork("lure")), false)), "same team's")

	d.must(project("infra", "db", &api.NetworkSpec{Name: "default"}))
	d.must(project("open", "db", &api.NetworkSpec{Name: "default", Shared: true}))
	assert.ErrorContains(t, d.deploy(project("s3", "web", externalNetwork("open_default"))), "network:open/default")
	d.allow(&api.Allowance{Grants: []string{"network:infra/*", "network:open/*"}})
	assert.ErrorContains(t, d.deploy(project("s3", "web", externalNetwork("infra_default"))), "same team's")
	assert.ErrorContains(t, d.deploy(project("s3", "open-db-1", externalNetwork("open_default"))), "alias:open-db-1")
	d.allow(&api.Allowance{Grants: []string{"network:open/*", "alias:web"}})
	assert.NoError(t, d.deploy(project("s3", "web", externalNetwork("open_default"))))

	d.must(project("s4", "web", &api.NetworkSpec{Name: "default"}))
	d.must(project("admin", "web", externalNetwork("s4_default")))
	assert.ErrorContains(t, d.deploy(project("s4", "web", &api.NetworkSpec{Name: "default"}, "a.example.com")),
		"alias:a.example.com")
}

func TestATeamsNamesNeedGrantsOnceOthersJoinItsNetwork(t *testing.T) {
	d := newConfinedDesk(t)
	d.withDockerNetworks()
	d.allow(&api.Allowance{})
	d.must(project("s1", "web", &api.NetworkSpec{Name: "default"}))
	require.NoError(t, d.deploy(project("s2", "app", externalNetwork("s1_default"))))
	d.must(project("admin", "web", externalNetwork("s1_default")))
	assert.ErrorContains(t, d.deploy(project("s2", "db", externalNetwork("s1_default"))), "alias:db")
	assert.NoError(t, d.deploy(project("s1", "db", &api.NetworkSpec{Name: "default"})), "the network's owner")
}

func TestANetworkThatWasSharedBeforeNeedsNoNewGrant(t *testing.T) {
	d := newConfinedDesk(t)
	d.withDockerNetworks()
	d.allow(&api.Allowance{Grants: []string{"network:open/*"}})
	d.must(project("open", "db", &api.NetworkSpec{Name: "default", Shared: true}))
	require.NoError(t, d.deploy(project("s1", "web", externalNetwork("open/default"))))
	assert.Empty(t, state.NamedSince(d.View().Service("s1/web")), "its name stays within its stack")
}

// 0.1.0 didn't reserve it, and agents never redirect queries to a service.
func TestTheSparePortOfDNSNeedsNoGrant(t *testing.T) {
	d := newConfinedDesk(t)
	d.allow(&api.Allowance{})
	svc := container("web")
	svc.Ports = []*api.PortSpec{{Target: 53, Publish: api.SpareDNSPort}}
	assert.NoError(t, d.deploy(stackOf("s1", svc)))
}

func TestARollbackFindsTheNetworkThatHasReplacedDockers(t *testing.T) {
	for _, c := range []struct{ isReleased, isOneService bool }{{}, {true, false}, {false, true}} {
		d := newConfinedDesk(t)
		d.withDockerNetworks("edge")
		for _, first := range []*api.StackSpec{
			project("site", "app", externalNetwork("edge")), project("proxy", "proxy", externalNetwork("edge")),
		} {
			if first.Services[0].Task.Env = map[string]string{"V": "1"}; c.isReleased {
				first.Services[0].ComposeProject = ""
			}
			d.must(first)
		}
		require.NoError(t, d.world.Advance(time.Minute))
		d.withDockerNetworks()
		d.must(project("proxy", "proxy", &api.NetworkSpec{Name: "front", ComposeName: "edge"}))
		d.must(project("site", "app", externalNetwork("edge")))
		require.NoError(t, d.world.Advance(time.Minute))
		for stack, network := range map[string]string{"site": "proxy/front", "proxy": "front"} {
			var err error
			if id := stack + "/" + d.declared(stack).Name; c.isOneService {
				_, err = d.RollbackService(d.Context(), connect.NewRequest(&api.RollbackServiceRequest{Service: id}))
			} else {
				_, err = d.RollbackStack(d.Context(), connect.NewRequest(&api.RollbackStackRequest{Stack: stack}))
			}
			require.NoError(t, err, c)
			svc := d.declared(stack)
			assert.Equal(t, "1", svc.Task.Env["V"])
			assert.Equal(t, []string{network}, svc.Task.Networks)
			assert.Equal(t, map[string]string{network: "edge"}, svc.NetworkNames)
			assert.Equal(t, stack, svc.ComposeProject)
		}
	}
}
