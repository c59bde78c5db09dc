package rollout

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestOnlyPortsThatSpeakHTTPAreVisitedUnasked(t *testing.T) {
	visit := visitOf(&api.ServiceSpec{
		Task: &api.TaskSpec{Health: &api.HealthCheck{Type: api.HealthHTTP, Port: 81}},
		Routes: []*api.RouteSpec{
			{Host: "*.shop.test", Path: "/api", Port: 80},
			{Host: "shop.test", Path: "/admin", StripPath: true, Port: 80},
			{Host: "mail.test", Tls: api.TLSPassthrough, Port: 443},
		},
		Ports: []*api.PortSpec{
			{Target: 80, Publish: 80}, {Target: 81, Publish: 81}, {Target: 82, Publish: 82, Protocol: api.ProtocolHTTP},
			{Target: 83, Publish: 83, ProxyProtocol: true}, {Target: 84}, {Target: 443, Publish: 443},
			{Target: 53, Publish: 53, Protocol: api.ProtocolUDP}, {Target: 3306, Publish: 3306},
		},
	}, &api.Task{}, time.Second)
	urls := func(all []*api.VisitQuery) (urls []string) {
		for _, q := range all {
			urls = append(urls, fmt.Sprintf("%s:%d%s", q.Host, q.Port, q.Path))
		}
		return urls
	}
	require.Equal(t, []string{"www.shop.test:80/api", "shop.test:80/", "localhost:81/", "localhost:82/"},
		urls(visit.Requests))
	require.Equal(t, []string{"localhost:3306/"}, urls(visit.IfHTTP))
}
