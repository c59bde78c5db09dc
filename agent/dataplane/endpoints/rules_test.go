package endpoints

import (
	"encoding/pem"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
)

// Each route becomes rules for the HTTP and HTTPS ports of every node.
func TestRules(t *testing.T) {
	for name, c := range map[string]struct {
		route *api.RouteSpec
		want  string
	}{
		"https only": {&api.RouteSpec{Host: "a.test", Path: "/x", Port: 80, Tls: "acme"},
			"443 a.test/x -> 1; 80 a.test/x -> https://a.test1"},
		"both": {&api.RouteSpec{Host: "a.test", Path: "/", Port: 80, Tls: "internal", Plain: true},
			"443 a.test/ -> 1; 80 a.test/ -> 1"},
		"no TLS": {&api.RouteSpec{Host: "a.test", Path: "/", Port: 80, Tls: "off", Plain: true}, "80 a.test/ -> 1"},
		"other names": {
			&api.RouteSpec{Host: "a.test", Path: "/", Port: 80, Tls: "acme", RedirectFrom: []string{"b.test"}},
			"80 b.test/ -> https://a.test; 443 b.test/ -> https://a.test; 443 a.test/ -> 1; " +
				"80 a.test/ -> https://a.test1",
		},
		"wildcard": {&api.RouteSpec{Host: "*.test", Path: "/", Port: 80, Tls: "internal"},
			"443 *.test/ -> 1; 80 *.test/ -> https://*1"},
		"hsts": {
			&api.RouteSpec{
				Host: "a.test", Path: "/", Port: 80, Tls: "acme", Hsts: durationpb.New(time.Hour), Plain: true,
			},
			"443 a.test/ -> 1 map[Strict-Transport-Security:max-age=3600]; 80 a.test/ -> 1",
		},
		"users": {&api.RouteSpec{Host: "a.test", Path: "/", Port: 80, Tls: "off", Auth: "users"},
			"80 a.test/ -> 1 [ann:x bob:y]"},
		"passthrough": {
			&api.RouteSpec{Host: "a.test", Path: "/", Port: 80, Tls: "passthrough", Allow: []string{"10.0.0.0/8"}},
			"443 a.test/ -> 1 by the task, which gets the address, for [10.0.0.0/8]; 80 a.test/ -> https://a.test",
		},
		"client certificates": {
			&api.RouteSpec{Host: "a.test", Path: "/", Port: 80, Tls: "acme", ClientCa: "ca"},
			"443 a.test/ -> 1 certified by [cert]; 80 a.test/ -> https://a.test1 certified by [cert]",
		},
		"compress, sticky and task_tls": {
			&api.RouteSpec{
				Host: "a.test", Path: "/", Port: 80, Tls: "off", Compress: &api.Compression{MinSize: 5},
				Sticky: &api.Sticky{Cookie: "c"}, TaskTls: &api.TaskTls{Ca: "ca"},
			},
			"80 a.test/ -> 1 verified by [cert], with cookie c, compressed from 5",
		},
		"no client CA": {
			&api.RouteSpec{Host: "a.test", Path: "/", Port: 80, Tls: "acme", ClientCa: "users"},
			"443 a.test/ -> 1 certified by []; 80 a.test/ -> https://a.test1 certified by []",
		},
		"an empty secret": {&api.RouteSpec{Host: "a.test", Path: "/", Port: 80, Tls: "off", Auth: "empty"},
			"80 a.test/ -> 1 []"},
	} {
		var tab table
		m := &api.Endpoints{
			Full: true, Endpoints: []*api.Endpoint{web("1", "n", false)},
			Services: []*api.EndpointService{{
				Id: "s/web", Ports: []*api.PortSpec{{Target: 80, ProxyProtocol: true}},
				Routes: []*api.RouteSpec{c.route},
				Secrets: map[string][]byte{"users": []byte("ann:x\nbob:y\n"), "empty": nil,
					"ca": []byte("-----BEGIN CERTIFICATE-----\nY2VydA==\n-----END CERTIFICATE-----\n")},
			}},
		}
		tab.follow(m)
		if got := tab.routes("n", nil); len(got) > 0 {
			t.Errorf("%s: a node that serves no routes got %v", name, got)
		}
		m.Routing = &api.EndpointRouting{HttpPort: 80, HttpsPort: 443}
		tab.follow(m)
		var got []string
		for _, r := range tab.httpRoutes(tab.reached("n"), "n", nil) {
			text := fmt.Sprint(r.Port, " ", r.Rule.Host, r.Rule.Path, " -> ", r.Rule.Redirect)
			for _, target := range r.Targets {
				text += target.TaskId
			}
			if len(r.Rule.Headers) > 0 {
				text += " " + fmt.Sprint(r.Rule.Headers)
			}
			if len(r.Rule.Users) > 0 {
				text += " " + fmt.Sprint(r.Rule.Users)
			}
			if r.Rule.Passthrough {
				text += " by the task"
			}
			if r.ProxyProtocol {
				text += ", which gets the address"
			}
			if r.Rule.Passthrough && len(r.Rule.Allow) > 0 {
				text += fmt.Sprintf(", for %s", r.Rule.Allow)
			}
			if r.Rule.TaskTls != nil {
				text += fmt.Sprintf(" verified by %s, with cookie %s, compressed from %d", r.Rule.TaskCas,
					r.Rule.Sticky.GetCookie(), r.Rule.Compress.GetMinSize())
			}
			if r.Rule.Certified {
				text += fmt.Sprintf(" certified by %s", r.Rule.ClientCas)
			}
			got = append(got, text)
		}
		if text := strings.Join(got, "; "); text != c.want {
			t.Errorf("%s:\n%s, want\n%s", name, text, c.want)
		}
	}
}

func TestAPlainRouteOnlyRedirectsOnceItHasACertificate(t *testing.T) {
	var tab table
	tab.follow(&api.Endpoints{
		Full: true, Routing: &api.EndpointRouting{HttpPort: 80, HttpsPort: 443},
		Services: []*api.EndpointService{{Id: "s/web", Routes: []*api.RouteSpec{
			{Host: "a.test", Path: "/", Tls: api.TLSAcme, HadNoTls: true, RedirectFrom: []string{"www.test"}},
		}}},
	})
	for _, c := range []struct {
		certificate *api.NameCertificate
		want        string
	}{
		{&api.NameCertificate{Name: "a.test", Token: "pending"}, "www.test -> http://a.test; a.test -> ; "},
		{
			&api.NameCertificate{Name: "a.test", Chain: [][]byte{{1}}},
			"www.test -> https://a.test; a.test -> https://a.test; ",
		},
	} {
		tab.follow(&api.Endpoints{Certificates: []*api.NameCertificate{c.certificate}})
		got := ""
		for _, r := range tab.routes("n", nil) {
			if r.Port == 80 {
				got += r.Rule.Host + " -> " + r.Rule.Redirect + "; "
			}
		}
		if got != c.want {
			t.Errorf("with %v: got %q, want %q", c.certificate, got, c.want)
		}
	}
}

// The certificate of a route in secrets follows its service.
func TestCertificatesInSecrets(t *testing.T) {
	var tab table
	service := func(chain string) *api.EndpointService {
		return &api.EndpointService{
			Id: "s/web", Secrets: map[string][]byte{
				"chain": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte(chain)}),
				"key":   pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: []byte("key of " + chain)}),
			},
			Routes: []*api.RouteSpec{{
				Host: "a.test", RedirectFrom: []string{"b.test"}, Tls: api.TLSSecret, Certificate: "chain", Key: "key",
			}},
		}
	}
	for _, c := range []struct {
		change *api.Endpoints
		want   string
	}{
		{&api.Endpoints{Full: true, Services: []*api.EndpointService{service("1")}},
			"a.test 1 key of 1; b.test 1 key of 1; "},
		{&api.Endpoints{Services: []*api.EndpointService{service("2")}}, "a.test 2 key of 2; b.test 2 key of 2; "},
		{&api.Endpoints{Certificates: []*api.NameCertificate{{Name: "c.test", Chain: [][]byte{[]byte("3")}}}},
			"a.test 2 key of 2; b.test 2 key of 2; c.test 3 ; "},
		{&api.Endpoints{RemovedServices: []string{"s/web"}}, "c.test 3 ; "},
	} {
		tab.follow(c.change)
		got := ""
		for _, n := range tab.published("n", nil).Certificates {
			got += fmt.Sprintf("%s %s %s; ", n.Name, n.Chain[0], n.Key)
		}
		if got != c.want {
			t.Errorf("%v: %s, want %s", c.change, got, c.want)
		}
	}
}

// Each route gets the draining tasks, even if they run on other nodes.
func TestDrainingTargetsForAssets(t *testing.T) {
	for assets, want := range map[string]string{"": "2 on , 3 on other, ", "/assets": "2 on , 3 on other, "} {
		var tab table
		tab.follow(&api.Endpoints{
			Full: true, Routing: &api.EndpointRouting{HttpPort: 80, HttpsPort: 443},
			Nodes:     []*api.EndpointNode{{Id: "n", Relay: "n:1"}, {Id: "other", Relay: "other:1"}},
			Endpoints: []*api.Endpoint{web("1", "n", false), web("2", "n", true), web("3", "other", true)},
			Services: []*api.EndpointService{{
				Id: "s/web", Ports: []*api.PortSpec{{Target: 80}},
				Routes: []*api.RouteSpec{{Host: "a.test", Path: "/", Port: 80, Tls: "off", Assets: assets}},
			}},
		})
		got := ""
		for _, target := range tab.routes("n", nil)[0].DrainingTargets {
			got += target.TaskId + " on " + target.Node + ", "
		}
		if got != want {
			t.Errorf("with assets %q: got %q, want %q", assets, got, want)
		}
	}
}
