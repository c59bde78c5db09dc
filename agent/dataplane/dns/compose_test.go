package dns

import (
	"context"
	"strings"
	"testing"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"

	"orch/engine/api"
)

func TestNamesOfCompose(t *testing.T) {
	service := func(project, name, virtual string, since int64, aliases ...string) *api.NamedService {
		return &api.NamedService{
			Name: name, Stack: strings.ReplaceAll(project, "_", "-"), ComposeProject: project, Virtual: virtual,
			NamedSince: since, Aliases: aliases,
			Tasks: []*api.NamedTask{{Slot: "1", Address: virtual + "1", Ready: true}},
		}
	}
	impostor := service("evil", "app", "5", 1)
	impostor.ComposeProject = "my_site"
	all := []*zone{
		newZone(&api.Zone{Network: "proxy/edge", Services: []*api.NamedService{
			service("a-late", "proxy", "1", 30, "site-app"),
			service("my_site", "my-app", "2", 20, "my_app", "site-app"),
			service("proxy", "proxy", "3", 10),
			service("playbook", "db", "4", 0, "database"),
			impostor,
		}}),
		newZone(&api.Zone{Network: "own/default", Services: []*api.NamedService{
			service("own", "x", "6", 40, "proxy"),
		}}),
	}
	for ask, want := range map[string]string{
		"proxy my_app": "2", "proxy my-app": "2", "my-site proxy": "3",
		"proxy my_site-my_app-1": "21", "proxy my_site_my_app_1": "21", "proxy my_site-my_app-2": "none",
		"proxy my_site_my_app": "2", "proxy tasks.my_site_my_app": "21", "proxy my_site-my_app": "none",
		"proxy my_app.edge": "2", "proxy site-app.edge": "2", "proxy x.edge": "none", "proxy my_app.org": "none",
		// A name belongs to the client's own stack, on any network, or else to whoever had it first.
		"a-late proxy": "1", "own proxy": "6", "proxy site-app": "2", "proxy my_site-app-1": "none",
		// A playbook's service gets no new names.
		"proxy db": "none", "proxy database": "4",
	} {
		stack, name, _ := strings.Cut(ask, " ")
		c := &api.NameClient{Stack: stack, Compose: true, NetworkNames: map[string]string{"proxy/edge": "Edge"}}
		got := "none"
		if f := lookup(all, c, name); f != nil {
			got = strings.Join(f.addresses, " ")
		}
		assert.Equal(t, want, got, ask)
	}
	for _, name := range []string{"my-app", "my_site-my_app-1", "my_site_my_app", "my_app.edge"} {
		assert.Nil(t, lookup(all, &api.NameClient{Stack: "playbook"}, name), "a playbook forwards %s", name)
	}
}

func TestDockerAnswersWhatTheClusterLacks(t *testing.T) {
	s := &Server{exchangeInside: func(_ context.Context, q *dns.Msg, namespace string) *dns.Msg {
		assert.Equal(t, "/ns", namespace)
		address := map[string]string{"db.": "172.18.0.2", "plain.": "172.18.0.3", "hostname.": "10.1.0.9"}
		return (&found{addresses: []string{address[q.Question[0].Name]}}).reply(q)
	}}
	s.Names(&api.Names{
		Zones: []*api.Zone{{
			Network: "s/_shared", Gateway: "10.1.0.1", Subnet: "10.1.0.0/24", Internal: true,
			Services: []*api.NamedService{{Name: "db", Stack: "s", Virtual: "10.1.0.2"}},
		}},
		Clients: []*api.NameClient{
			{Address: "10.1.0.3", Networks: []string{"s/_shared"}, Stack: "s", AsksDocker: true, Namespace: "/ns"},
		},
	})
	for name, want := range map[string]string{"db.": "10.1.0.2", "plain.": "172.18.0.3", "hostname.": ""} {
		got, q := "", new(dns.Msg).SetQuestion(name, dns.TypeA)
		for _, record := range s.answer(t.Context(), q, "10.1.0.3", "10.1.0.1").Answer {
			got += record.(*dns.A).A.String()
		}
		assert.Equal(t, want, got, name)
	}
}
