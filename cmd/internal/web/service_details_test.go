package web

import (
	"context"
	"errors"
	"net/url"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func (c *cluster) InspectService(
	context.Context, *connect.Request[api.InspectServiceRequest],
) (*connect.Response[api.InspectServiceResponse], error) {
	return respond(c, c.details)
}

func (c *cluster) RollbackService(
	_ context.Context, r *connect.Request[api.RollbackServiceRequest],
) (*connect.Response[api.ApplyResponse], error) {
	if c.earlier == 0 {
		return nil, connect.NewError(connect.CodeFailedPrecondition, errors.New("there is nothing to roll back to"))
	}
	if r.Msg.Confirm {
		return respond(c, &api.ApplyResponse{
			Repeats: c.earlier, Warnings: []string{evil}, Source: &api.Source{Commit: "1111111", Subject: evil},
		})
	}
	c.earlier--
	return respond(c, &api.ApplyResponse{Changed: true})
}

func TestServiceShowsItsConfiguration(t *testing.T) {
	c, p := newServiceCluster(1), newStackPage(t)
	db := api.Url{Scheme: "host", Service: "db", Port: 5432}.Placeholder()
	c.details.Service = &api.Service{Stack: "shop", Spec: &api.ServiceSpec{
		Ports: []*api.PortSpec{
			{Target: 80, Publish: 8080, Protocol: "http"}, {Target: 53, Publish: 53, Mode: api.PortHost}, {Target: 9},
		},
		Task: &api.TaskSpec{
			Env: map[string]string{evil: evil, "DB": "pg://app:" + api.SecretPlaceholder("pw", true) + "@" + db},
			Mounts: []*api.Mount{
				{Type: api.MountVolume, Source: "data", Target: "/data"},
				{Type: api.MountBind, Source: evil, Target: "/host", ReadOnly: true},
			},
			Secrets:  []*api.FileRef{{Name: "key", Path: "/run/key", Digest: "d1gest"}, {Name: "pw", ValueOnly: true}},
			Sidecars: []*api.Sidecar{{Name: "proxy", Task: &api.TaskSpec{Env: map[string]string{"DB": "`none`"}}}},
		},
	}}
	p.has(c.text(t, "/service/shop/web"), "80/http", "8080 on every node", "53 on each task's node", ">No<",
		`href="/volume/shop/data"`, "bind, read-only", "/run/key", "!d1gest", "!>pw<", "pg://app:<secret pw>@db<",
		"sidecar proxy", "`none`")
	c.down = errors.New("timed out")
	p.has(c.text(t, "/service/shop/web"), "The configuration can't be shown", "web.1")
}

func TestServiceRollsBackOnce(t *testing.T) {
	c, p := newServiceCluster(1), newStackPage(t)
	p.has(c.text(t, "/service/shop/web"), "!Roll back", "!The rollback")
	c.earlier = 2
	p.has(c.text(t, "/service/shop/web"), "Roll back…", `name="release" value="2"`, "Warning: ", "Source: 1111111")
	form := url.Values{"service": {"shop/web"}, "release": {"2"}}
	for _, want := range []error{nil, errPlanChanged} {
		_, err := actionNamed("rollback-service")(t.Context(), c, form)
		require.Equal(t, want, err)
		require.EqualValues(t, 1, c.earlier)
	}
	c.down = errors.New("timed out")
	p.has(c.text(t, "/service/shop/web"), "!Roll back…", "The rollback can't be shown")
}

func TestARefusedRollbackIsCached(t *testing.T) {
	p := &serviceRollback{}
	for code, want := range map[connect.Code]time.Duration{
		connect.CodeFailedPrecondition: releasesEvery, connect.CodeUnavailable: pollRetry,
	} {
		p.err = connect.NewError(code, errors.New("no"))
		require.Equal(t, want, p.life())
	}
}
