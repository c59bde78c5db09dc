package web

import (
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
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/cmd/internal/clients"
	"orch/engine/api"
)

// stackCluster is a cluster with releases, routes, volumes, secrets and an audit log.
type stackCluster struct {
	*cluster
	releases   []*api.Release
	routes     []*api.RouteStatus
	secrets    []*api.SecretValue
	volumesErr error
	audited    uint64
	loss       *api.PreviewLossResponse
}

func (c *stackCluster) ListReleases(
	context.Context, *connect.Request[api.ListReleasesRequest],
) (*connect.Response[api.ListReleasesResponse], error) {
	return respond(c.cluster, &api.ListReleasesResponse{Releases: c.releases})
}

func (c *stackCluster) ListRoutes(
	context.Context, *connect.Request[api.ListRoutesRequest],
) (*connect.Response[api.ListRoutesResponse], error) {
	return respond(c.cluster, &api.ListRoutesResponse{Routes: c.routes})
}

func (c *stackCluster) ListSecrets(
	context.Context, *connect.Request[api.ListSecretsRequest],
) (*connect.Response[api.ListSecretsResponse], error) {
	return respond(c.cluster, &api.ListSecretsResponse{Secrets: c.secrets})
}

func (c *stackCluster) ListVolumes(
	context.Context, *connect.Request[api.ListVolumesRequest],
) (*connect.Response[api.ListVolumesResponse], error) {
	return connect.NewResponse(&api.ListVolumesResponse{
		Volumes: []*api.VolumeStatus{{Id: "shop/data", Node: evil, Condition: api.VolumeOK}},
	}), c.volumesErr
}

func (c *stackCluster) RollbackStack(
	_ context.Context, r *connect.Request[api.RollbackStackRequest],
) (*connect.Response[api.ApplyResponse], error) {
	c.did = append(c.did, fmt.Sprintf("rollback %d, dry run %t", r.Msg.Release, r.Msg.Confirm))
	return respond(c.cluster, &api.ApplyResponse{
		Stack: r.Msg.Stack, Repeats: r.Msg.Release, Snapshots: []*api.Volume{{Id: "shop/data"}},
	})
}

func (c *stackCluster) SetStack(
	_ context.Context, r *connect.Request[api.SetStackRequest],
) (*connect.Response[api.SetStackResponse], error) {
	c.did = append(c.did, r.Msg.Action+" "+r.Msg.Name)
	return respond(c.cluster, &api.SetStackResponse{})
}

func (c *stackCluster) RetryRoute(
	_ context.Context, r *connect.Request[api.RetryRouteRequest],
) (*connect.Response[api.RetryRouteResponse], error) {
	c.did = append(c.did, "retry "+r.Msg.Host)
	return respond(c.cluster, &api.RetryRouteResponse{})
}

func (c *stackCluster) SetMaintenance(
	_ context.Context, r *connect.Request[api.SetMaintenanceRequest],
) (*connect.Response[api.SetMaintenanceResponse], error) {
	c.did = append(c.did, fmt.Sprintf("maintenance %s %t %q %q", r.Msg.Host, r.Msg.On, r.Msg.Message, r.Msg.Allow))
	return respond(c.cluster, &api.SetMaintenanceResponse{})
}

func (c *stackCluster) PreviewLoss(
	context.Context, *connect.Request[api.PreviewLossRequest],
) (*connect.Response[api.PreviewLossResponse], error) {
	return respond(c.cluster, c.loss)
}

func (c *stackCluster) Audit(
	_ context.Context, r *connect.Request[api.AuditRequest],
) (*connect.Response[api.AuditResponse], error) {
	out, from := &api.AuditResponse{}, r.Msg.From
	if from == 0 {
		from = c.audited - min(c.audited, uint64(r.Msg.Most)) + 1
	}
	for n := from; n <= c.audited && len(out.Entries) < int(r.Msg.Most); n++ {
		out.Entries = append(out.Entries, &api.AuditEntry{Number: n, By: evil})
	}
	return respond(c.cluster, out)
}

// stackPage is a view under test.
type stackPage struct {
	*testing.T
	client *stackCluster
	cs     *clusterState
}

func newStackPage(t *testing.T) stackPage {
	c := &stackCluster{cluster: newFake(1)}
	return stackPage{t, c, &clusterState{
		at: time.Now(), info: &api.InfoResponse{Role: api.RoleDeploy},
		nodes: &api.ListNodesResponse{}, tasks: &api.ListTasksResponse{Tasks: c.tasks},
		stacks: []*api.StackStatus{{Stack: "shop", Release: 2, Converged: true, Services: []*api.ServiceStatus{
			{Name: "db", State: api.ServiceFailing, Want: 1, Reason: evil},
			{Name: "web", State: api.ServiceRunning, Ready: 1, Want: 1, Urls: []string{"https://shop.test:8443"}},
		}}},
	}}
}

// open returns a function that renders the view at an address, and checks that its ids are unique and its text inert.
func (p stackPage) open(address string) func() string { return p.openWith(p.client, address) }

func (p stackPage) openWith(c clients.Cluster, address string) func() string {
	u, _ := url.Parse(address)
	v, err := newSession(p.Context(), c).viewOf(u)
	if err != nil {
		p.Fatal(err)
	}
	return func() string {
		p.Helper()
		e, err := v.show(p.Context(), p.cs)
		if err != nil {
			return err.Error()
		}
		text, seen := e.Render(), map[string]bool{}
		if strings.Contains(text, "<script>") || strings.ContainsAny(text, "\x1b\u202e") ||
			strings.Contains(text, "template: ") {
			p.Errorf("%s is not rendered safely: %s", address, text)
		}
		for _, id := range regexp.MustCompile(` id="[^"]*"`).FindAllString(text, -1) {
			if seen[id] {
				p.Errorf("%s has%s twice", address, id)
			}
			seen[id] = true
		}
		return html.UnescapeString(text)
	}
}

// has checks that a page has each text, and none of those that start with "!".
func (p stackPage) has(page string, texts ...string) {
	p.Helper()
	for _, text := range texts {
		if text, isBanned := strings.CutPrefix(text, "!"); strings.Contains(page, text) == isBanned {
			p.Errorf("%q: want present = %t in %s", text, !isBanned, page)
		}
	}
}

func stackRelease(number uint64, image string, snapshot ...string) *api.Release {
	return &api.Release{
		Stack: "shop", Number: number, By: evil, Outcome: api.OutcomeSucceeded, CreatedAt: timestamppb.Now(),
		Cause: "run",
		Spec: &api.StackSpec{Name: "shop", Volumes: []*api.VolumeSpec{{Name: "data"}}, Services: []*api.ServiceSpec{{
			Name: "web", Task: &api.TaskSpec{Image: image}, Update: &api.RolloutPolicy{Snapshot: snapshot},
			DependsOn: []*api.Dependency{{Service: "db"}},
		}}},
	}
}

func TestStackView(t *testing.T) {
	p := newStackPage(t)
	p.client.releases = []*api.Release{stackRelease(2, "shop:2"), stackRelease(1, "shop:1")}
	p.has(p.open("/stack/shop")(), `<del>"shop:1"</del> → <ins>"shop:2"</ins>`, "Roll back to release 1",
		"!Roll back to release 2", "Stop the stack", `href="/service/shop/db" class="bad"`, `href="/volume/shop/data"`,
		`href="/events?stack=shop"`, `href="https://shop.test:8443"`, "Health: down")

	st := p.cs.stacks[0]
	web := st.Services[1]
	web.State, web.Rollout = api.ServiceUpdating, &api.Rollout{FromVersion: "a", ToVersion: "b"}
	p.has(stackServices(st, nil).Render(), "rolling out: 0 of 1 updated")
	web.Rollout = nil

	st.Failed, st.Outcome, st.Reason = true, api.OutcomeFailed, "no such image"
	p.client.volumesErr = errors.New("no leader")
	page := p.open("/stack/shop")()
	top, _, _ := strings.Cut(page, `id="services"`)
	p.has(top, "Release 2 failed", "no such image")
	p.has(page, "The volumes can't be shown", "Release 1")

	st.Stopped = true
	p.has(p.open("/stack/shop")(), `value="start"`, `!value="stop"`)
	p.cs.info.Role = api.RoleView
	p.has(p.open("/stack/shop")(), "!<form")
}

func TestReleasesShowTheirSource(t *testing.T) {
	p := newStackPage(t)
	p.client.releases = []*api.Release{stackRelease(2, "shop:2"), stackRelease(1, "shop:1")}
	p.has(p.open("/stack/shop")(), "!Source:")
	p.client.releases[0].Source = &api.Source{Commit: "2222222222", Dirty: true, Subject: evil}
	p.client.releases[1].Source = &api.Source{Commit: "1111111111", Subject: "Fix", Message: evil}
	p.has(p.open("/stack/shop")(), "Source: 2222222-dirty (", `Source: 1111111 (Fix) "`)
}

func TestAMarkedReleaseHasAWarning(t *testing.T) {
	p := newStackPage(t)
	p.client.releases = []*api.Release{stackRelease(2, "shop:2"), stackRelease(1, "shop:1")}
	p.client.releases[0].Regressions = []*api.Regression{{Service: "web", Failed: 9, Requests: 10, LastFailure: evil}}
	second, first, _ := strings.Cut(p.open("/stack/shop")(), "<h3>Release 1</h3>")
	p.has(second, "web: the new version has failed 9 of 10 requests")
	p.has(first, "!has failed")
}

func TestRollbackMentionsSnapshots(t *testing.T) {
	p := newStackPage(t)
	p.client.releases = []*api.Release{stackRelease(2, "shop:2", "data"), stackRelease(1, "shop:1")}
	show := p.open("/stack/shop")
	show()
	p.has(show(), "The data stays as it is. There is a snapshot of shop/data", "orch stack rollback shop 1 --data")
	if got := fmt.Sprint(p.client.did); got != "[rollback 1, dry run true]" {
		t.Errorf("showing the page twice did %s", got)
	}
}

func TestStackAndRouteActions(t *testing.T) {
	for _, test := range []struct{ action, form, did, says string }{
		{"stop", "stack=shop", "stop shop", "Stopping"},
		{"start", "stack=shop", "start shop", "Starting"},
		{"rollback", "stack=shop&release=1", "rollback 1, dry run false", "The data stays as it is"},
		{"retry-route", "host=a.test", "retry a.test", "Requesting"},
		{
			"start-maintenance", "host=a.test&message=Soon&allow=192.0.2.1,+192.0.2.2",
			`maintenance a.test true "Soon" ["192.0.2.1" "192.0.2.2"]`, "is in maintenance",
		},
		{"end-maintenance", "host=a.test", `maintenance a.test false "" []`, "has ended"},
	} {
		c := newStackPage(t).client
		form, _ := url.ParseQuery(test.form)
		text, err := actionNamed(test.action)(t.Context(), c, form)
		if err != nil || !strings.Contains(text, test.says) || strings.Join(c.did, "; ") != test.did {
			t.Errorf("%s: did %q, and said %q, %v", test.action, c.did, text, err)
		}
	}
}

func TestRollbackQuestion(t *testing.T) {
	p := newStackPage(t)
	p.client.releases = []*api.Release{stackRelease(2, "shop:2", "data"), stackRelease(1, "shop:1")}
	p.client.releases[1].Cause, p.client.releases[1].By = "deploy", ""
	p.has(p.open("/stack/shop")(), "Release 1 (deploy) is", "<code>orch stack rollback shop 1 --data</code>",
		"scaled a service to 0")
	p.client.releases[1].By = "ann"
	p.has(p.open("/stack/shop")(), "Release 1 (deploy by ann) is")
}

func TestStacksHaveASection(t *testing.T) {
	_, b := serve(t, newFake(1))
	for _, path := range []string{"/stacks", "/stack/shop", "/service/shop/web"} {
		storagePageHas(b, path, `<a href="/stacks" aria-current="true">Stacks</a>`)
	}
	p := newStackPage(t)
	p.has(p.open("/stacks")(), `href="/stack/shop"`, `bad">down`, "1 of 2 ready", `href="https://shop.test:8443"`)
	p.cs.stacks = nil
	p.has(p.open("/stacks")(), "Deploy your first stack")
}

type serviceWithReleases struct {
	*serviceCluster
	stack *stackCluster
}

func (c serviceWithReleases) ListReleases(
	ctx context.Context, r *connect.Request[api.ListReleasesRequest],
) (*connect.Response[api.ListReleasesResponse], error) {
	return c.stack.ListReleases(ctx, r)
}

func TestPagesNameWhatServesAfterAFailure(t *testing.T) {
	for _, outcome := range []string{api.OutcomeRolledBack, api.OutcomeFailed} {
		p := newStackPage(t)
		for n := uint64(3); n > 0; n-- {
			r := stackRelease(n, "shop:1")
			r.Source = &api.Source{Commit: fmt.Sprint("commit", n), Subject: evil}
			p.client.releases = append(p.client.releases, r)
		}
		st, service := p.cs.stacks[0], serviceWithReleases{newServiceCluster(1), p.client}
		st.Release, st.StableRelease, st.Outcome, st.Failed = 3, 2, outcome, true
		st.Services = []*api.ServiceStatus{{
			Name: "web", State: api.OutcomeRolledBack, Want: 1, Ready: 1, Release: 3,
			Rollout: &api.Rollout{Release: 3, Outcome: api.OutcomeRolledBack, Plain: outcome == api.OutcomeFailed},
		}}
		p.has(p.open("/stacks")(), `warn">rolled back`, ">2<", "commit2", "!commit3")
		p.has(p.openWith(service, "/service/shop/web")(), "<dt>Source</dt>", "commit2", "!commit3")
		p.has(p.open("/stack/shop")(), "Roll back to release 1", "!Roll back to release 2")
		st.Ahead = []string{"web"}
		p.has(p.openWith(service, "/service/shop/web")(), "commit3", "!commit2")
		p.has(p.open("/stack/shop")(), "Roll back to release 2")
	}
}

func TestOnlyReleasesThatHaveWorkedAreOffered(t *testing.T) {
	for _, outcome := range []string{
		api.OutcomeFailed, api.OutcomeRolledBack, api.OutcomePaused, api.OutcomeSuperseded, "",
	} {
		p := newStackPage(t)
		p.client.releases = []*api.Release{stackRelease(3, "s:3"), stackRelease(2, "s:2"), stackRelease(1, "s:1")}
		p.client.releases[1].Outcome = outcome
		p.has(p.open("/stack/shop")(), "Roll back to release 1", "!Roll back to release 2")
		p.cs.stacks[0].StableRelease = 2 // a rollback with data is stable from its start
		p.has(p.open("/stack/shop")(), "Roll back to release 2")
	}
}

func TestReleaseDoesNotShowAnEarlierMessage(t *testing.T) {
	for _, cause := range []string{"scale web 1 -> 2", "restart web", "rollback to 1"} {
		p := newStackPage(t)
		p.client.releases = []*api.Release{stackRelease(2, "shop:1"), stackRelease(1, "shop:1")}
		for _, r := range p.client.releases {
			r.Source = &api.Source{Commit: "1111111111", Message: "Hotfix"}
		}
		p.client.releases[0].Cause = cause
		second, first, _ := strings.Cut(p.open("/stack/shop")(), "<h3>Release 1</h3>")
		p.has(second, "Source: 1111111<", "!Hotfix")
		p.has(first, `Source: 1111111 "Hotfix"`)
	}
}
