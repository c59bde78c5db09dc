package state_test

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/testproto"
)

func parse[M proto.Message](t testing.TB, m M, text string) M {
	t.Helper()
	if err := prototext.Unmarshal([]byte(text), m); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return m
}

func inStack(text string) string   { return "put_release {release {spec {" + text + "}}}" }
func inService(text string) string { return inStack("services {" + text + "}") }
func inTask(text string) string    { return inService("task {" + text + "}") }

// The sets are pinned: a higher one stalls a cluster that is being upgraded, and a lower one lets its engines diverge.
func TestSets(t *testing.T) {
	for want, commands := range map[uint32][]string{
		1: {
			`put_cluster {login {issuer: "i"}}`, `set_cluster {version: 11}`, `set_stack {}`, `put_secret {release: 1}`,
			`remove_secret {}`, `put_token {}`, `remove_tokens {}`, `put_operator {}`, `remove_operator {}`,
			`reports {reports {statuses {image_id: "i" revision: "r" sidecars {} image_health {type: "none"}}}}`,
			`audit {from: "a"} set_stack {}`,
		},
		2: {`signal_rollout {}`},
		3: {
			`put_node {}`, `set_node {facts {command_set: 11 gpus: 1 runtimes {reloads: true isolated: "why"}}}`,
			`put_release {release {repeats: 1} secrets {released_in: "app"}}`,
			inStack(`volumes {owner: "1" shared: true} secrets {source {encrypted {}}}`),
			inService(`job {concurrency: "forbid" schedule: "0 3 * * 1"} depends_on {service: "db"}`),
			inTask(`health {type: "none"} mounts {shared: true}`),
		},
		4: {
			`remove_node {}`, `changes {}`,
			`changes {create {failing_since {}} services {run {trigger: "schedule"}} rollouts {begin {during: "x"}}}`,
		},
		5: {
			`certify {certificate {order {accepted_at {}}}}`, `put_route_settings {}`,
			`put_release {keep_stopped: true}`,
			`put_release {secrets {replaces: "d"}}`, inStack(`networks {shared: true}`),
			inStack(`networks {name: "infra/n"}`), inService(`depends_on {service: "infra/db"}`),
			inService(`placement {near: "web"}`), inService(`routes {tls: "acme" access_log: 1}`),
			inTask(`sidecars {}`), inTask(`secrets {value_only: true}`),
		},
		6: {`put_ticket_keys {}`, inService(`routes {client_ca: "ca"}`), inService(`routes {tls: "passthrough"}`)},
		7: {
			`start_run {}`, `cancel_run {}`, inService(`job {time_zone: "UTC"}`),
			inService(`job {starting_deadline {}}`), inService(`job {concurrency: "replace"}`),
		},
		8: {
			`put_webhook {secret: "s" declared: true}`, `remove_webhook {}`, `mark_webhook {}`, `audited {}`,
			inService(`aliases: "a"`), inTask(`extra_hosts {key: "a"}`), inTask(`group_add: "g"`),
			inTask(`pid: "host"`),
			inTask(`ipc: "host"`), inTask(`mounts {} mounts {mode: 1}`), inTask(`sidecars {task {pid: "host"}}`),
		},
		9: {
			`set_alert {}`, `put_login {}`, `put_operator {stacks: "s"}`, `put_operator {login: "l" other_keys: "k"}`,
			inService(`alerts {}`),
		},
		10: {
			`add_operator_key {}`, `put_webhook {job: "j"}`, `put_webhook {template: "t"}`,
			`put_route_settings {tracing {}}`, inStack(`notify {}`), inService(`alerts {when: "f"}`),
			inTask(`configs {on_change: "file"}`), inTask(`dns: "a"`), inTask(`dns_search: "a"`),
			inTask(`sidecars {task {stdin: true}}`), inStack(`services {routes {}} services {task {stdin: true}}`),
		},
		11:                   {inService(`job {schedule: "@daily"}`)},
		state.CommandSet + 1: {``, `audit {}`},
	} {
		for _, text := range commands {
			c := parse(t, &api.Command{}, text)
			if got := state.RequiredSet(c); got != want {
				t.Errorf("%s: set %d, want %d", text, got, want)
			}
			for known := uint32(1); known <= state.CommandSet; known++ {
				if got := state.SetBeyond(c, known); got != max(known, want) {
					t.Errorf("%s in a cluster of set %d: set %d, want %d", text, known, got, max(known, want))
				}
			}
		}
	}
}

// Agents don't ask which set a cluster is at. Whatever they report must be committed during an upgrade, too.
func TestUpgradesKeepGoing(t *testing.T) {
	reports := testproto.Full(&api.Reports{})
	for _, r := range reports.Reports {
		for _, s := range r.Statuses {
			s.ImageHealth.HttpHeaders, s.ImageHealth.HttpStatuses = nil, "" // the check of an image is a command
			s.Roles = nil                                                   // only once the cluster knows roles
		}
	}
	node := testproto.Full(&api.SetNode{})
	node.DrainStops, node.PublicAddress = false, nil // only an operator sets them
	for want, c := range map[uint32]*api.Command{
		1: {Kind: &api.Command_Reports{Reports: reports}},
		3: {Kind: &api.Command_SetNode{SetNode: node}},
	} {
		c.Audit = testproto.Full(&api.AuditEntry{})
		if got := state.RequiredSet(state.ForSet(c, want)); got != want {
			t.Errorf("%T with all fields belongs to set %d, want %d: a new field lacks the option any_engine",
				c.Kind, got, want)
		}
	}
}

func TestAgentSet(t *testing.T) {
	for facts, want := range map[string]uint32{
		``: 3, `runtimes {name: "docker"}`: 3, `runtimes {sidecars: true}`: 5,
		`runtimes {sidecars: true image_health: true host_settings: true reloads: true}`: 10,
		`command_set: 12 runtimes {reloads: true}`:                                       12,
	} {
		if got := state.AgentSet(&api.Node{Facts: parse(t, &api.NodeFacts{}, facts)}); got != want {
			t.Errorf("%s: set %d, want %d", facts, got, want)
		}
	}
}

func TestTaskNeed(t *testing.T) {
	stack := parse(t, &api.StackSpec{},
		`volumes {name: "owned" owner: "1"} volumes {name: "plain" shared: true} networks {name: "n" shared: true}`)
	for task, want := range map[string]string{
		`mounts {type: "volume" source: "plain" shared: true} networks: "n"`: "3 ",
		`mounts {type: "volume" source: "owned"}`:                            "5 volumes.owner",
		`networks: "infra/n"`:            "5 networks of other stacks",
		`secrets {value_only: true}`:     "5 secrets.value_only",
		`sidecars {}`:                    "5 sidecars",
		`health {type: "none"}`:          "6 health.none()",
		`mounts {type: "tmpfs" mode: 1}`: "8 mounts.mode",
		`sidecars {task {dns: "a"}}`:     "10 sidecars.task.dns",
		`configs {on_change: "file"}`:    "10 configs.on_change",

		`secrets {} command: "${orch:secret:a}"`:                                "11 secrets in commands or sidecars",
		`secrets {} liveness {command: "${orch:secret:a}"}`:                     "11 secrets in commands or sidecars",
		`secrets {} sidecars {task {env {key: "A" value: "${orch:secret:a}"}}}`: "11 secrets in commands or sidecars",
	} {
		need := state.TaskNeed(parse(t, &api.TaskSpec{}, task), nil, stack)
		if got := fmt.Sprint(need.Set, " ", need.Feature); got != want {
			t.Errorf("%s: needs %q, want %q", task, got, want)
		}
	}
}

func BenchmarkSet(b *testing.B) {
	changes, reports, stack := &api.Changes{}, &api.ReportStatus{}, &api.StackSpec{}
	for range 2000 {
		changes.Create = append(changes.Create, &api.Task{Id: "a", Status: &api.TaskStatus{}})
		reports.Statuses = append(reports.Statuses, &api.TaskStatus{TaskId: "a"})
		stack.Services = append(stack.Services, parse(b, &api.ServiceSpec{},
			`task {env {key: "a" value: "b"} mounts {} secrets {} health {}} placement {} update {}`))
	}
	for name, c := range map[string]*api.Command{
		"changes": {Kind: &api.Command_Changes{Changes: changes}},
		"reports": {Kind: &api.Command_Reports{Reports: &api.Reports{Reports: []*api.ReportStatus{reports}}}},
		"release": {Kind: &api.Command_PutRelease{PutRelease: &api.PutRelease{Release: &api.Release{Spec: stack}}}},
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				state.SetBeyond(c, state.CommandSet-1)
			}
		})
	}
}
