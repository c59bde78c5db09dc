package web

import (
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/monitor/problem"
)

// testOperators have ever more rights over the stack shop.
var testOperators = []*api.InfoResponse{
	{Role: api.RoleView}, {Role: api.RoleDeploy, Stacks: []string{"blog"}},
	{Role: api.RoleDeploy, Stacks: []string{"sh*"}}, {Role: api.RoleDeploy}, {Role: api.RoleAdmin},
}

var offerPattern = regexp.MustCompile(
	`name="action" value="([^"]*)"|<a class="button[^>]*>(\w+…|Review)|id="(console)"|tab=(audit)`)

// checkOffers renders a page for each operator. want has what the page adds for shop's team, for other deployers and
// for admins, separated by "|". Viewers and other teams get nothing.
func checkOffers(t *testing.T, cs *clusterState, want string, render func() string) {
	t.Helper()
	added := strings.Split("||"+want+"||", "|")
	for i, operator := range testOperators {
		cs.info = &api.InfoResponse{Cluster: cs.info.GetCluster(), Role: operator.Role, Stacks: operator.Stacks}
		got := map[string]bool{}
		for _, m := range offerPattern.FindAllStringSubmatch(render(), -1) {
			got[strings.Join(m[1:], "")] = true
		}
		require.ElementsMatch(t, strings.Fields(strings.Join(added[:i+1], " ")), slices.Collect(maps.Keys(got)),
			"%v in %q", operator, want)
	}
}

func TestEveryPageOffersWhatItsOperatorMayDo(t *testing.T) {
	route := func(service string) *api.RouteStatus {
		return &api.RouteStatus{Host: "shop.test", Service: service, Spec: &api.RouteSpec{Host: "shop.test"}}
	}
	stack, shared := newStackPage(t).client, newStackPage(t).client
	stack.releases = []*api.Release{stackRelease(2, "shop:2"), stackRelease(1, "shop:1")}
	stack.routes = []*api.RouteStatus{route("shop/web")}
	shared.routes = []*api.RouteStatus{route("shop/web"), route("blog/app")}
	stack.routes[0].Certificate = &api.CertificateStatus{State: api.CertificateFailing}
	shared.routes[0].Maintenance = &api.Maintenance{}
	service, pinned, running := newServiceCluster(1), newScalingCluster(), newJobCluster()
	service.earlier, pinned.status.Pinned, running.job.Active = 1, true, &api.JobRun{Number: 3}
	storage, moving, lost, own := newStorageCluster(), newStorageCluster(), newStorageCluster(), newStorageCluster()
	moving.volume.Row.Operation = &api.VolumeOperation{Kind: api.OperationMove, Step: api.VolumeCopy, Wait: &api.Wait{}}
	lost.volume.Condition, lost.volume.Problem = api.VolumeUnreachable, "its node is down"
	own.backup.Subject = api.ClusterSubject
	const ofVolume = "run-backup verify-backup Restore… Undelete… "
	visited := map[string]bool{}
	for _, page := range []struct {
		cluster       clients.Cluster
		address, want string
	}{
		{stack, "/", ""}, {stack, "/stacks", ""}, {stack, "/secrets", ""}, {stack, "/what-if", ""},
		{stack, "/search?q=shop", ""}, {stack, "/events", "||audit"},
		{stack, "/stack/shop", "stop rollback start-maintenance | retry-route"},
		{stack, "/routes", "start-maintenance | retry-route"},
		{shared, "/stack/shop", "stop | end-maintenance"}, {shared, "/routes", "| end-maintenance"},
		{service, "/service/shop/web", "scale restart rollback-service"},
		{pinned, "/service/shop/web", "pin unpin restart"}, {service, "/task/shop/web.1%231", "console"},
		{newJobCluster(), "/jobs", "run-job"}, {running, "/job/shop/web", "cancel-job"},
		{newAdminCluster(), "/nodes", "|| pause-node drain-node activate-node"},
		{newAdminCluster(), "/node/n1", "|| pause-node drain-node"},
		{storage, "/volumes", "Undelete…"}, {storage, "/volume/shop/data", ofVolume + "Move…"},
		{moving, "/volume/shop/data", ofVolume + "limit-move cancel-operation"},
		{lost, "/volume/shop/data", ofVolume + "Recover…"},
		{&runsCluster{cluster: newFake(1), runs: []string{"a"}}, "/volume/shop/data", "cancel-backup"},
		{storage, "/volume/shop/data?move=n2", "move-volume"},
		{storage, "/volume/shop/data?restore=aaaa", "restore-volume"},
		{storage, "/volume/shop/data?undelete=0&node=n1", "undelete-volume"},
		{storage, "/backups", "run-backup verify-backup"}, {own, "/backups", "| run-backup verify-backup"},
		{storage, "/images", "|| Prune…"}, {storage, "/images?prune", "|| prune-images"},
	} {
		visited[page.address] = true
		synctest.Test(t, func(t *testing.T) { // so that no view gives up on a response
			_, cs := overviewState(t, page.cluster)
			web := cs.service("shop/web")
			web.Mode, web.Urls = api.ModeReplicated, []string{"https://shop.test"}
			checkOffers(t, cs, page.want, func() string {
				text := stackPage{T: t, cs: cs}.openWith(page.cluster, page.address)()
				require.Contains(t, text, "<main", page.address)
				return text
			})
		})
	}
	for _, section := range sections {
		require.True(t, visited[section.Address], section.Text)
	}

	p := newStackPage(t)
	p.cs.stacks[0].Stopped = true
	checkOffers(t, p.cs, "start", p.open("/stack/shop"))
	canary := newRolloutCluster(t)
	canary.earlier, p.cs = 1, canary.clusterState()
	p.cs.nodes = &api.ListNodesResponse{}
	checkOffers(t, p.cs, "signal rollback-service", p.openWith(canary, "/rollout/shop/web"))
	checkOffers(t, p.cs, "signal", p.openWith(canary, "/"))
}

func TestRemediesAreOfferedToThoseWhoMayApplyThem(t *testing.T) {
	for remedy, want := range map[problem.Remedy]string{
		problem.RemedyRunBackup: "run-backup", problem.RemedyVerifyBackup: "verify-backup",
		problem.RemedyRecoverVolume: "Review", problem.RemedyCancelOperation: "Review",
		problem.RemedyRollBackStack: "Review", problem.RemedyRetryRoute: "| retry-route",
		problem.RemedyActivateNode: "|| activate-node", problem.RemedyTestWebhook: "|| test-webhook",
		problem.RemedyRebalance: "|| rebalance",
	} {
		cs := &clusterState{}
		f := problem.Finding{Remedy: remedy, Subject: problem.Subject{ID: "shop/data", Stack: "shop"}}
		if remedy == problem.RemedyRollBackStack {
			f.Subject.ID = "shop"
		}
		checkOffers(t, cs, want, func() string {
			return cs.withFindings(notice{}, f).element("n").Render()
		})
	}
}

func TestATeamIsNotOfferedWhatNeedsAGrant(t *testing.T) {
	c, p := newServiceCluster(1), newStackPage(t)
	p.cs.info.Stacks, p.cs.tasks.Tasks[0].Version = []string{"shop"}, "a"
	c.details.DeployRefusal, c.details.ClosedVersions = "`orch operator allow ci privileged`", []string{"a"}
	p.has(p.openWith(c, "/service/shop/web")(), "allow ci privileged", `!action="/do"`)
	p.has(p.openWith(c, "/task/shop/web.1%231")(), "web.1", `!id="console"`)
	c.down = errors.New("the grants are unknown")
	p.has(p.openWith(c, "/service/shop/web")(), "are unknown", `!action="/do"`)
	p.has(p.openWith(c, "/task/shop/web.1%231")(), "web.1", `!id="console"`)

	p.client.releases = []*api.Release{stackRelease(2, "shop:2"), stackRelease(1, "shop:1")}
	denied := &applyCluster{stackCluster: p.client, err: connect.NewError(connect.CodePermissionDenied, nil)}
	p.has(p.openWith(denied, "/stack/shop")(), "Release 1", "!Roll back")
}
