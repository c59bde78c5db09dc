package grants_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/security/confine"
	"orch/engine/security/grants"
	"orch/engine/state"
)

func parse[M proto.Message](t *testing.T, m M, text string) M {
	t.Helper()
	require.NoError(t, prototext.Unmarshal([]byte(text), m))
	return m
}

func TestChange(t *testing.T) {
	const both = `grants: ["bind:/srv", "process"] inherited: "process" `
	const old = `holder: "ci" ` + both + `hosts: "a.test" stacks: 2`
	for request, want := range map[string]string{
		`allow: ["cap:cap_net_admin", "bind:/srv/"]`: `grants: ["bind:/srv", "cap:NET_ADMIN", "process"]
			inherited: "process" hosts: "a.test" stacks: 2`,
		`allow: "process"`:          `grants: ["bind:/srv", "process"] hosts: "a.test" stacks: 2`,
		`revoke: "process"`:         `grants: "bind:/srv" hosts: "a.test" stacks: 2`,
		`set_hosts: true stacks: 0`: both,
		`memory: 5 ttl {}`:          both + `hosts: "a.test" stacks: 2 memory: 5`,
		`set_hosts: true hosts: ["PR-*.b.test", "bücher.test"] ttl {seconds: 9}`: both +
			`hosts: ["pr-*.b.test", "xn--bcher-kva.test"] stacks: 2 ttl {seconds: 9}`,
	} {
		before := parse(t, &api.Allowance{}, old)
		got, err := grants.Change(before, parse(t, &api.ChangeAllowanceRequest{}, request))
		require.NoError(t, err, request)
		require.True(t, proto.Equal(parse(t, &api.Allowance{}, `holder: "ci" `+want), got), "%s: %v", request, got)
		require.True(t, proto.Equal(parse(t, &api.Allowance{}, old), before), "rows are immutable")
	}
	for request, want := range map[string]string{
		`allow: "bind:srv"`:                        "must be absolute",
		`revoke: "gpu"`:                            "ci has no grant gpu",
		`revoke: "bind-ro:/srv"`:                   "covered by bind:/srv,",
		`allow: "process" revoke: "process"`:       "cannot both",
		`memory: -1`:                               "negative",
		`ttl {seconds: -1}`:                        "such as 72h",
		`hosts: "b.test"`:                          "set_hosts",
		`set_hosts: true hosts: "https://b.test"`:  "invalid hostname",
		`set_hosts: true hosts: "[a-z].test"`:      "invalid hostname",
		`set_hosts: true hosts: "*.bücher.b.test"`: "in ASCII",
	} {
		_, err := grants.Change(parse(t, &api.Allowance{}, old), parse(t, &api.ChangeAllowanceRequest{}, request))
		require.ErrorContains(t, err, want, request)
	}
}

func TestRoot(t *testing.T) {
	for isRoot, all := range map[bool][]string{
		true: {
			"process", "privileged", "host-pid", "cap:SYS_ADMIN", "cap:ALL", "device:/dev", "device:/dev/nvme0n1",
			"bind:/", "bind-ro:/", "bind-ro:/var", "bind-ro:/var/run/docker.sock", "bind:/etc/cron.d",
			"bind:/var/lib/orch/orch.sock", "volume-option:device",
		},
		false: {
			"gpu", "cap:NET_ADMIN", "device:/dev/dri", "bind:/srv/shop", "bind-ro:/etc/localtime", "bind:/rooted",
			"secret:token", "volume-option:type=nfs",
		},
	} {
		for _, grant := range all {
			normal, err := confine.ParseGrant(grant)
			require.NoError(t, err)
			require.Equal(t, isRoot, grants.WhyRoot(normal) != "", grant)
		}
	}
}

// binds returns the specification of a stack that mounts a path.
func binds(stack, path string) string {
	return fmt.Sprintf(`spec {name: %q services {name: "web" task {mounts {type: "bind" source: %q}}}}`, stack, path)
}

func TestLost(t *testing.T) {
	releases := []*api.Release{
		parse(t, &api.Release{}, binds("s", "/srv/new")),
		parse(t, &api.Release{}, `outcome: "succeeded" `+binds("s", "/srv/stable")),
		parse(t, &api.Release{}, `outcome: "succeeded" `+binds("s", "/srv/old")),
	}
	require.Equal(t, []string{"bind:/srv/new", "bind:/srv/stable"}, grants.Lost(releases, []string{"bind:/srv/*"}, nil))
	require.Equal(t, []string{"bind:/srv/stable"},
		grants.Lost(releases, []string{"bind:/srv/*"}, []string{"bind:/srv/new"}))
	require.Empty(t, grants.Lost(releases, []string{"process"}, nil))
}

// cluster is a state that takes commands as text.
type cluster struct {
	*testing.T
	*state.State
}

func newCluster(t *testing.T, fields string) cluster {
	c := cluster{t, state.New()}
	c.do(`put_cluster {id: "c" %s}`, fields)
	return c
}

func (c cluster) try(command *api.Command) error {
	command.Time, command.Version = &timestamppb.Timestamp{}, state.CommandSet
	return c.Apply(c.View().Index()+1, command).Err
}

func (c cluster) do(format string, args ...any) {
	c.Helper()
	require.NoError(c, c.try(parse(c.T, &api.Command{}, fmt.Sprintf(format, args...))))
}

func (c cluster) operator(name, fields string) {
	c.Helper()
	c.do(`put_operator {name: %q role: "deploy" key_digest: "k" %s}`, name, fields)
}

func (c cluster) deploy(stack, path, confinedTo string) {
	c.Helper()
	c.do(`put_release {base_release: %d versions {key: "web" value: %q} release {stack: %q confined_to: %q %s}}`,
		c.View().Stack(stack).GetRelease(), path, stack, confinedTo, binds(stack, path))
}

func (c cluster) upgrade() {
	c.do(`set_cluster {version: %d}`, state.CommandSet)
	commands, _ := grants.Upgrade{}.Next(c.View(), time.Time{})
	require.Len(c, commands, 1)
	require.NoError(c, c.try(commands[0]))
	require.Error(c, c.try(commands[0]), "it would bring back grants that were revoked")
}

func TestAnAllowanceEndsWithItsHolder(t *testing.T) {
	const (
		operator = `put_operator {name: "ci" role: "deploy" key_digest: "k" %s}`
		role     = `put_login {issuer: "i" roles {group: "dev" role: "deploy" %s}}`
		rule     = `put_ci_rule {name: "main" issuer: "i" role: "deploy" %s}`
	)
	for _, h := range []struct{ holder, put, remove string }{
		{"ci", operator, `remove_operator {name: "ci"}`},
		{"group:dev", role, `put_login {}`},
		{"trust:main", rule, `remove_ci_rule {name: "main"}`},
	} {
		for _, end := range []string{h.remove, fmt.Sprintf(h.put, "")} {
			c := newCluster(t, "grants_recorded: true")
			grant := fmt.Sprintf(`put_allowances {allowances {holder: %q grants: "process"}}`, h.holder)
			c.do(h.put, `stacks: "a"`)
			c.do("%s", grant)
			require.ErrorContains(t, c.try(parse(t, &api.Command{}, grant)), "has changed meanwhile")
			c.do(h.put, `stacks: "b"`)
			require.NotNil(t, c.View().Allowance(h.holder), "a change keeps it")
			c.do("%s", end)
			require.Error(t, c.try(parse(t, &api.Command{}, grant)))
			c.do(h.put, `stacks: "a"`)
			require.Nil(t, c.View().Allowance(h.holder), end)
		}
	}
}

func TestANameDoesNotGiveTheAllowanceOfARole(t *testing.T) {
	c := newCluster(t, "grants_recorded: true")
	c.do(`put_login {issuer: "i" roles {group: "dev" role: "deploy" stacks: "a"}}`)
	c.operator("group:dev", `stacks: "b"`)
	require.Equal(t, "operator:group:dev", state.Holder(c.View().Operator("group:dev")))
	require.Equal(t, []string{"group:dev", "operator:group:dev"}, c.View().Holders())
}

func TestNothingIsInheritedFromDeploysDuringTheUpgrade(t *testing.T) {
	c := newCluster(t, "version: 10")
	c.operator("a", `stacks: ["a", "shared*"]`)
	c.operator("b", `stacks: "shared*"`)
	c.deploy("a", "/srv/a", "")
	c.deploy("shared", "/srv/shared", "")
	want := map[string][]string{"a": {"bind:/srv/a", "bind:/srv/shared"}, "b": {"bind:/srv/shared"}}
	check := func() {
		for holder, inherited := range want {
			require.Equal(t, inherited, grants.Upgrade{}.Allowance(c.View(), holder).Grants)
			require.Equal(t, inherited, grants.Upgrade{}.Allowance(c.View(), holder).Inherited)
		}
	}
	check()
	c.deploy("shared", "/srv/a", "a")
	c.deploy("shared-2", "/srv/a", "a")
	check()
	c.upgrade()
	check()
	c.operator("late", `stacks: "a"`)
	require.Nil(t, grants.Upgrade{}.Allowance(c.View(), "late"))
}

func TestLoginsFromBeforeTheUpgradeKeepWorking(t *testing.T) {
	c := newCluster(t, "version: 10")
	c.do(`put_login {issuer: "i" roles {group: "dev" role: "deploy" stacks: "a"}
		roles {group: "x" role: "deploy" stacks: "b"} roles {group: "y" role: "deploy" stacks: "b"}}`)
	c.operator("ann", `login: "1" stacks: "a"`)
	c.operator("bob", `login: "2" stacks: "b"`) // in x or in y
	c.deploy("a", "/srv/a", "")
	c.deploy("b", "/srv/b", "")
	c.upgrade()
	require.Equal(t, []string{"bob", "group:dev", "group:x", "group:y"}, c.View().Holders())
	for name, want := range map[string]string{"ann": "bind:/srv/a", "bob": "bind:/srv/b"} {
		require.Equal(t, []string{want}, c.View().Allowance(state.Holder(c.View().Operator(name))).GetGrants())
	}
	c.operator("bob", `login: "2" stacks: "b" holder: "group:x"`)
	require.Nil(t, c.View().Allowance("bob"))
}

func TestRegistriesInUseAreInherited(t *testing.T) {
	c := newCluster(t, "version: 11 grants_recorded: true")
	c.operator("a", `stacks: "a*"`)
	c.do(`put_allowances {allowances {holder: "a" grants: ["gpu", "process"] inherited: "gpu" stacks: 9}}`)
	deploy := func(stack, confinedTo, task string) {
		c.do(`put_release {versions {key: "web" value: "1"}
			release {stack: %q confined_to: %q spec {name: %[1]q services {name: "web" task {%[3]s}}}}}`,
			stack, confinedTo, task)
	}
	deploy("a1", "a", `image: "own.test:5000/web" sidecars {task {image: "ghcr.io/a/b"}}`)
	deploy("a2", "", `image: "nginx" privileged: true sidecars {task {image: "side.test/web"}}`)
	deploy("a3", "a", `image: "unused.test/web" pull: "never"`)
	deploy("b", "", `image: "other.test/web"`)
	check := func() {
		a := grants.Upgrade{}.Allowance(c.View(), "a")
		require.Equal(t, []string{"gpu", "process", "registry:own.test:5000", "registry:side.test"}, a.Grants)
		require.Equal(t, []string{"gpu", "registry:own.test:5000", "registry:side.test"}, a.Inherited)
		require.EqualValues(t, 9, a.Stacks)
		commands, _ := grants.Upgrade{}.Next(c.View(), time.Time{})
		require.Empty(t, commands)
	}
	check()
	c.upgrade()
	deploy("a4", "", `image: "late.test/web"`)
	check()
}

func TestATrustRuleInheritsTheRegistriesOfItsRepository(t *testing.T) {
	c := newCluster(t, "version: 11 grants_recorded: true")
	for _, r := range [][3]string{
		{"shop", "a.test", "1"}, {"previews", "a.test", "1"}, {"neighbor", "a.test", "2"}, {"stranger", "b.test", "1"},
	} {
		c.do(`put_ci_rule {name: %q provider: "github" issuer: %q claims {key: "repository_id" value: %q}
			role: "deploy" stacks: %[1]q}`, r[0], r[1], r[2])
	}
	c.do(`put_release {versions {key: "web" value: "1"} release {stack: "shop"
		spec {name: "shop" services {name: "web" task {image: "own.test/web" privileged: true}}}}}`)
	c.upgrade()
	require.Equal(t, []string{"registry:own.test"}, c.View().Allowance("trust:previews").GetInherited())
	require.Nil(t, c.View().Allowance("trust:neighbor"))
	require.Nil(t, c.View().Allowance("trust:stranger"))
}
