package clusterapi_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
)

// container returns a service on networks; one with a slash is another stack's, and "NAME!" is shared.
func container(name string, networks ...string) *api.ServiceSpec {
	return &api.ServiceSpec{
		Name: name, Mode: "replicated", Replicas: 1, Origin: name + ".star:1:1",
		Task: &api.TaskSpec{Runtime: "docker", Image: name + ":1", Networks: networks},
	}
}

func program(name string, ports ...uint32) *api.ServiceSpec {
	s := container(name)
	s.Task = &api.TaskSpec{Runtime: "process", Command: []string{name}}
	for _, p := range ports {
		s.Ports = append(s.Ports, &api.PortSpec{Target: p, Protocol: "tcp", Mode: "ingress"})
	}
	return s
}

// waits returns s with a dependency on another stack's service.
func waits(s *api.ServiceSpec, on, condition string) *api.ServiceSpec {
	s.DependsOn = append(s.DependsOn, &api.Dependency{Service: on, Condition: condition})
	return s
}

// reads returns s with the address of another stack's service in its environment.
func reads(s *api.ServiceSpec, of string, port int) *api.ServiceSpec {
	s.Task.Env = map[string]string{"DB": api.Url{Scheme: "db", Service: of, Port: port}.Placeholder()}
	return s
}

// stackOf declares the networks that its services name.
func stackOf(name string, services ...*api.ServiceSpec) *api.StackSpec {
	s := &api.StackSpec{Name: name, Services: services}
	for _, svc := range services {
		for i, n := range svc.Task.Networks {
			plain, shared := strings.CutSuffix(n, "!")
			svc.Task.Networks[i] = plain
			if !slices.ContainsFunc(s.Networks, func(o *api.NetworkSpec) bool { return o.Name == plain }) {
				external := strings.Contains(n, "/")
				s.Networks = append(s.Networks, &api.NetworkSpec{Name: plain, Shared: shared, External: external})
			}
		}
	}
	return s
}

func (d *desk) run(s *api.StackSpec, force bool) (*api.ApplyResponse, error) {
	d.stack = s
	ask := &api.ApplyRequest{Bundle: &api.Bundle{Hash: s.Name}, Force: force, Accept: []string{api.RiskEmptyData}}
	r, err := d.Apply(d.Context(), connect.NewRequest(ask))
	if err != nil {
		return nil, err
	}
	return r.Msg, nil
}

func (d *desk) must(s *api.StackSpec) {
	d.Helper()
	if _, err := d.run(s, false); err != nil {
		d.Fatal(err)
	}
}

func wants(t *testing.T, what string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("%s: got %v, want %q", what, err, want)
	}
}

// A stack is refused if another one doesn't have, or doesn't share, what it refers to. The error says
// what to write.
func TestReferencesToOtherStacks(t *testing.T) {
	d := newDesk(t)
	d.world.JobsEnd = true
	job := container("backup", "backbone!")
	job.Mode, job.Replicas, job.Job = "job", 0, &api.JobPolicy{Completions: 1, Parallelism: 1}
	d.must(stackOf("infra",
		container("db", "backbone!"), container("cache", "private"), program("log", 514), program("mute"), job))
	const net = "infra/backbone"
	for _, c := range []struct {
		name, want string
		service    *api.ServiceSpec
	}{
		{"waits", "", waits(container("web", net), "infra/db", "ready")},
		{"reads", "", reads(container("web", net), "infra/db", 5432)},
		{"no stack", `web.star:1:1: service "web" refers to "infr/db": there is no stack "infr"`,
			reads(container("web", net), "infr/db", 1)},
		{"no service", `stack "infra" has no service "dbs"; did you mean "db"?`,
			reads(container("web", net), "infra/dbs", 1)},
		{"no network", `stack "infra" has no network "back"; it shares infra/backbone`, container("web", "infra/back")},
		{"not shared", `stack "infra" doesn't share it: declare network("private", shared = True) there`,
			container("web", "infra/private")},
		{"apart", `no network connects them: add network("infra/backbone", external = True) to the networks of "web"`,
			reads(container("web", "own"), "infra/db", 1)},
		{"waits apart", "no network connects them", waits(container("web", "own"), "infra/db", "started")},
		{"alone", `it is on no shared network: add network("NAME", shared = True) to its networks in stack "infra"`,
			reads(container("web", net), "infra/cache", 1)},
		{"to a process", "", reads(container("web", net), "infra/log", 514)},
		{"to another port", `give "infra/mute" ports = [80]`, reads(container("web", net), "infra/mute", 80)},
		{"from a process", `give "infra/db" ports = [5432]`, reads(program("web"), "infra/db", 5432)},
		{"between processes", "", reads(program("web"), "infra/log", 514)},
		{"a job", "", waits(container("web", "own"), "infra/backup", "done")},
		{"a job's address", "a job has no address", reads(container("web", net), "infra/backup", 1)},
		{"done", "done() only applies to jobs", waits(container("web", net), "infra/db", "done")},
	} {
		_, err := d.run(stackOf("shop", c.service), false)
		wants(t, c.name, err, c.want)
	}
	d.must(stackOf("shop", waits(container("web", net), "infra/db", "ready")))
	_, err := d.run(stackOf("infra", waits(container("db", "backbone!"), "shop/web", "ready")), false)
	wants(t, "in a circle", err, "services wait for one another: infra/db -> shop/web -> infra/db")
}

// What other stacks refer to goes only by force, and a network that they are on not even so.
func TestRemovalOfWhatOthersReferTo(t *testing.T) {
	d := newDesk(t)
	remove := func(stack string, force bool) error {
		ask := &api.SetStackRequest{Name: stack, Action: api.StackRemove, Force: force}
		_, err := d.SetStack(d.Context(), connect.NewRequest(ask))
		return err
	}
	removeService := func(id string, force bool) error {
		ask := &api.RemoveServiceRequest{Service: id, Force: force}
		_, err := d.RemoveService(d.Context(), connect.NewRequest(ask))
		return err
	}
	d.must(stackOf("infra", container("db", "backbone!"), container("cache", "backbone!"), program("log", 514)))
	d.must(stackOf("shop",
		waits(container("web", "infra/backbone"), "infra/db", "ready"), reads(program("cron"), "infra/log", 514)))

	without := func() *api.StackSpec { return stackOf("infra", container("cache", "backbone!"), program("log", 514)) }
	d.stack = without()
	plan, err := d.Plan(t.Context(), connect.NewRequest(&api.PlanRequest{Bundle: &api.Bundle{Hash: "x"}}))
	if err != nil || !slices.Equal(plan.Msg.Plan.Broken, []string{"shop/web refers to infra/db"}) {
		t.Errorf("planned: %v, %v", plan, err)
	}
	_, err = d.run(without(), false)
	wants(t, "without db", err, "nothing was changed: shop/web refers to infra/db; remove the reference")
	apart := stackOf("infra", container("db", "other"), container("cache", "backbone!"), program("log", 514))
	_, err = d.run(apart, false)
	wants(t, "db elsewhere", err, "shop/web refers to infra/db and could no longer reach it")
	wants(t, "rm db", removeService("infra/db", false), "shop/web refers to infra/db")
	wants(t, "rm cache", removeService("infra/cache", false), "")
	_, err = d.run(stackOf("infra", container("db", "backbone"), program("log", 514)), true)
	wants(t, "unshared", err,
		`network "infra/backbone" is used by shop/web, and stack "infra" would no longer share it`)
	wants(t, "rm infra", remove("infra", true), `stack "infra" stays: network "infra/backbone" is used by shop/web`)

	wants(t, "rm db by force", removeService("infra/db", true), "")
	if _, err := d.ScaleService(t.Context(), connect.NewRequest(&api.ScaleServiceRequest{
		Service: "shop/web", Replicas: 2,
	})); err != nil {
		t.Errorf("a service whose reference is broken can't be scaled: %v", err)
	}
	d.must(stackOf("shop", reads(program("cron"), "infra/log", 514)))
	wants(t, "rm infra", remove("infra", false), "shop/cron refers to infra/log")
	wants(t, "rm infra by force", remove("infra", true), "")
}

// Nodes reach every declared port, so forward_auth must not open a service that its stack keeps to itself.
func TestForwardAuthToOtherStacks(t *testing.T) {
	serving := func(s *api.ServiceSpec, route *api.RouteSpec) *api.ServiceSpec {
		s.Ports = []*api.PortSpec{{Target: 80, Protocol: "tcp", Mode: "ingress"}}
		if route != nil {
			route.Host, route.Path, route.Port, route.Tls, route.Plain = s.Name+".test", "/", 80, api.TLSOff, true
			s.Routes = []*api.RouteSpec{route}
		}
		return s
	}
	d := newDesk(t)
	d.must(stackOf("infra", serving(container("shared", "backbone!"), nil), serving(container("db", "own"), nil),
		serving(container("portal", "own"), &api.RouteSpec{}),
		serving(container("admin", "own"), &api.RouteSpec{Allow: []string{"10.0.0.0/8"}})))
	for _, c := range []struct {
		to   string
		port uint32
		want string
	}{
		{"infra/db", 80, "it is private to its stack"}, {"infra/admin", 80, "it is private to its stack"},
		{"infra/portal", 81, `give "infra/portal" ports = [81]`}, {"infra/portl", 80, `did you mean "portal"?`},
		{"sso", 80, `service "sso" is not in the stack`}, {"web", 81, `give "web" ports = [81]`},
		{"infra/shared", 80, ""}, {"infra/portal", 80, ""},
	} {
		auth := &api.ForwardAuth{Service: c.to, Port: c.port, Path: "/", Timeout: durationpb.New(time.Second)}
		_, err := d.run(stackOf("shop", serving(container("web", "own"), &api.RouteSpec{ForwardAuth: auth})), false)
		wants(t, c.to, err, c.want)
	}
	_, err := d.run(stackOf("infra", serving(container("db", "own"), nil)), false)
	wants(t, "its removal", err, "shop/web refers to infra/portal")
}
