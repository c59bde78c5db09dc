package render

import (
	"testing"

	"orch/engine/api"
)

func TestPublishedPorts(t *testing.T) {
	alone, three := endpoint{host: "127.0.0.1"}, endpoint{"10.0.0.11", 2}
	const open = ", and on all other addresses of this machine"
	for _, c := range []struct {
		at   endpoint
		port *api.PortSpec
		want string
	}{
		{alone, &api.PortSpec{Publish: 5432, Protocol: "tcp"}, "127.0.0.1:5432" + open},
		{alone, &api.PortSpec{Publish: 5432, HostIp: "127.0.0.1"}, "127.0.0.1:5432"},
		{alone, &api.PortSpec{Publish: 80, Protocol: "http", HostIp: "0.0.0.0"}, "http://127.0.0.1:80" + open},
		{alone, &api.PortSpec{Publish: 53, Protocol: "udp", HostIp: "10.0.0.1"}, "10.0.0.1:53/udp"},
		{alone, &api.PortSpec{Publish: 80, Protocol: "http", HostIp: "fd00::1"}, "http://[fd00::1]:80"},
		{alone, &api.PortSpec{Publish: 80, Protocol: "http", Mode: "host"}, "http://127.0.0.1:80" + open},
		{three, &api.PortSpec{Publish: 80, HostIp: "10.0.0.12"}, "10.0.0.12:80"},
		{three, &api.PortSpec{Publish: 80, HostIp: "127.0.0.1"}, "127.0.0.1:80, and on 2 other hosts"},
		{three, &api.PortSpec{Publish: 80, Protocol: "http"}, "http://10.0.0.11:80, and on 2 other hosts"},
		{three, &api.PortSpec{Publish: 80, Protocol: "http", Mode: "host"}, "port 80 of the hosts where its tasks run"},
	} {
		if got := c.at.address(c.port); got != c.want {
			t.Errorf("%v: %s, want %s", c.port, got, c.want)
		}
	}
}
