package web

import (
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

func TestRoutesView(t *testing.T) {
	p := newStackPage(t)
	c := &api.CertificateStatus{State: api.CertificateValid, ExpiresAt: timestamppb.New(p.cs.at.Add(time.Hour))}
	for _, path := range []string{"/", "/api"} {
		p.client.routes = append(p.client.routes, &api.RouteStatus{
			Host: "shop.test", Path: path, Service: "shop/web", Spec: &api.RouteSpec{Host: "shop.test"}, Certificate: c,
		})
	}
	show := p.open("/routes")
	p.has(show(), `href="https://shop.test:8443/api"`, `good">serving`, "start-maintenance", "!retry-route")
	c.State, c.Reason = api.CertificateFailing, evil
	p.has(show(), `warn">renewal failing`, "retry-route")
	c.ExpiresAt = timestamppb.New(p.cs.at.Add(-time.Hour))
	p.has(show(), `bad">expired`, "!badge good")
	c.ExpiresAt = nil
	p.has(show(), `bad">failing`, "!badge good")
	p.client.routes[0].Maintenance = &api.Maintenance{Message: evil}
	p.has(show(), "in maintenance", "end-maintenance", "!start-maintenance")
	p.cs.info.Role = api.RoleView
	p.has(show(), "!<form")
}

func TestRoutesArePaged(t *testing.T) {
	p := newStackPage(t)
	for i := range 51 {
		p.client.routes = append(p.client.routes, &api.RouteStatus{Host: fmt.Sprintf("h%d.test", i)})
	}
	p.has(p.open("/routes?page=-1")(), "h49.test", "!h50.test", "?page=2")
	p.has(p.open("/routes?page=9")(), "!h49.test", "h50.test", "?page=1")
}
