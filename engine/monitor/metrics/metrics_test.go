package metrics_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/monitor/metrics"
	"orch/engine/monitor/problem"
	"orch/engine/state"
)

// cluster returns a cluster with a value for each metric.
func cluster(t *testing.T) *metrics.Cluster {
	t.Helper()
	s := state.New()
	release := func(version string, base uint64) *api.Command {
		return &api.Command{Kind: &api.Command_PutRelease{PutRelease: &api.PutRelease{
			Release: &api.Release{Stack: "shop", Spec: &api.StackSpec{Name: "shop", Services: []*api.ServiceSpec{
				{
					Name: "web", Mode: api.ModeReplicated, Replicas: 2, Task: &api.TaskSpec{Runtime: "process"},
					Autoscale: &api.AutoscaleSpec{Min: 2, Max: 4},
				},
			}, Volumes: []*api.VolumeSpec{{Name: "a", Backup: &api.BackupSpec{Target: "offsite"}}}}},
			Versions: map[string]string{"web": version}, BaseRelease: base,
		}}}
	}
	move := &api.VolumeOperation{Id: "x", Kind: api.OperationMove, Target: "1"}
	facts := &api.NodeFacts{CertificateUntil: timestamppb.New(time.Unix(1_900_000_000, 0))}
	for i, c := range []*api.Command{
		{Kind: &api.Command_PutNode{PutNode: &api.Node{
			Id: "1", Name: "n1", Role: api.RoleEngine, Status: api.NodeUp, Facts: facts,
		}}},
		{Kind: &api.Command_PutNode{PutNode: &api.Node{
			Id: "2", Name: "n2", Role: api.RoleAgent, Status: api.NodeDown,
		}}},
		release("v1", 0),
		{Kind: &api.Command_Changes{Changes: &api.Changes{
			PutSlots: []*api.Slot{{Id: "shop/web.1", ServiceId: "shop/web", Key: "1", Version: "v1", NodeId: "1"}},
			Create: []*api.Task{{
				Id: "shop/web.1#1", SlotId: "shop/web.1", ServiceId: "shop/web", Version: "v1", NodeId: "1",
			}},
		}}},
		release("v2", 1),
		{Kind: &api.Command_ChangeVolumes{ChangeVolumes: &api.ChangeVolumes{Put: []*api.Volume{
			{Id: "shop/a", Kind: api.VolumeManaged, Number: 1, NodeId: "2", Exists: true, Operation: move},
			{Id: "shop/b", Number: 1, NodeId: "2", Exists: true, Operation: move},
		}}}},
		{Kind: &api.Command_PutBackupTarget{PutBackupTarget: &api.BackupTarget{
			Name: "offsite", Url: "/backups", Sealed: []byte{1},
		}}},
		{Kind: &api.Command_ChangeBackups{ChangeBackups: &api.ChangeBackups{Put: []*api.Backup{{
			Subject: "shop/a", Id: "1", Target: "offsite", TakenAt: timestamppb.New(time.Unix(1_700_000_000, 0)),
			Check: &api.BackupCheck{Ok: true},
		}}}}},
	} {
		c.Version, c.Time = state.CommandSet, timestamppb.New(time.Unix(1_800_000_000, 0))
		if r := s.Apply(uint64(i+1), c); r.Err != nil {
			t.Fatal(r.Err)
		}
	}
	latency := make([]uint64, api.LatencyBuckets)
	latency[0], latency[12], latency[13], latency[api.LatencyBuckets-1] = 5, 4, 3, 2
	type nodeUsage = map[string]*api.NodeUsage
	down := problem.NodeDown(&api.Node{Name: "n2"}, time.Time{})
	down.Acknowledgement = &api.Acknowledgement{}
	found := []problem.Finding{down, down} // equal labels must not fail the scrape
	return &metrics.Cluster{View: s.View(), Findings: found, Usage: &api.GetUsageResponse{Nodes: nodeUsage{"n1": {
		CpuSeconds: 100, Cpus: 2, MemoryUsed: 1, MemoryTotal: 2, DiskUsed: 3, DiskTotal: 4,
		RuntimeCalls: []*api.RuntimeCalls{{Runtime: "docker", Call: "start", Count: 2, Seconds: 1}},
		Tasks: []*api.TaskUsage{{
			TaskId: "shop/web.1#1", CpuSeconds: 1.5, Memory: 5, Processes: 6, DiskRead: 7, DiskWritten: 8,
			Network: &api.NetworkUsage{Received: 9, Sent: 10},
		}},
		Services: []*api.ServiceTraffic{{
			Service: "shop/web", Version: "v1", Requests: 14, Failures: 1, Latency: latency, LatencySeconds: 200,
		}},
	}}}}
}

func exporter(c *metrics.Cluster) *metrics.Exporter {
	engine := func() metrics.Engine {
		return metrics.Engine{Version: "1.0", Leads: c != nil, Contact: time.Now(), Term: 3, Applied: 42}
	}
	return metrics.New(engine, func(context.Context) *metrics.Cluster { return c }, slog.New(slog.DiscardHandler))
}

// parse returns the metrics of a text, by name.
func parse(t *testing.T, text string) map[string]*dto.MetricFamily {
	t.Helper()
	p := expfmt.NewTextParser(model.UTF8Validation)
	all, err := p.TextToMetricFamilies(strings.NewReader(text))
	if err != nil {
		t.Fatalf("%v:\n%s", err, text)
	}
	return all
}

// Prometheus' own linter and parser accept the metrics, and the manual has each with its labels.
func TestMetrics(t *testing.T) {
	text, err := exporter(cluster(t)).Text(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	problems, err := promlint.New(strings.NewReader(string(text))).Lint()
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range problems {
		t.Errorf("%s: %s", p.Metric, p.Text)
	}
	manual, err := os.ReadFile("../../../docs/reference/monitoring.md")
	if err != nil {
		t.Fatal(err)
	}
	all := parse(t, string(text))
	for name, family := range all {
		if !strings.HasPrefix(name, "orch_") {
			continue
		}
		var labels []string
		for _, l := range family.Metric[0].Label {
			labels = append(labels, "`"+l.GetName()+"`")
		}
		row := regexp.MustCompile("(?m)^\\| `" + name + "` \\| (.*?) \\|").FindSubmatch(manual)
		if row == nil {
			t.Errorf("docs/reference/monitoring.md doesn't have %s", name)
			continue
		}
		for _, l := range labels {
			if !strings.Contains(string(row[1]), l) {
				t.Errorf("docs/reference/monitoring.md doesn't have the label %s of %s", l, name)
			}
		}
	}
	dashboard, err := os.ReadFile("../../../docs/grafana.json")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`(orch_\w+?)(_sum|_count|_bucket)?\b`).FindAllSubmatch(dashboard, -1) {
		if all[string(m[1])] == nil {
			t.Errorf("docs/grafana.json has %s, which doesn't exist", m[0])
		}
	}
	for _, m := range regexp.MustCompile("(?m)^\\| `(orch_[a-z_]+)`").FindAllSubmatch(manual, -1) {
		if all[string(m[1])] == nil {
			t.Errorf("docs/reference/monitoring.md has %s, which doesn't exist", m[1])
		}
	}
	requests := `orch_service_request_duration_seconds_bucket{node="n1",service="web",stack="shop",version="v1",le=`
	for _, line := range []string{
		`orch_task_cpu_seconds_total{node="n1",service="web",stack="shop",task="shop/web.1#1"} 1.5`,
		`orch_node_up{node="n2",role="worker"} 0`,
		`orch_nodes{state="down"} 1`,
		`orch_backup_last_good_timestamp_seconds{copy="",stack="shop",subject="shop/a",target="offsite"} 1.7e+09`,
		`orch_backup_last_good_timestamp_seconds{copy="",stack="",subject="cluster",target="offsite"} 0`,
		`orch_backup_late{copy="",stack="shop",subject="shop/a",target="offsite"} 1`,
		`orch_volumes{state="unreachable"} 2`,
		`orch_volume_operations{kind="move",state="running"} 1`,
		`orch_service_rollout{service="web",stack="shop",state="in_progress"} 1`,
		`orch_service_health{service="web",stack="shop",state="down"} 1`,
		`orch_service_health{service="web",stack="shop",state="ok"} 0`,
		`orch_service_change{service="web",stack="shop",state="progressing"} 1`,
		`orch_stack_health{stack="shop",state="down"} 1`,
		`orch_stack_change{stack="shop",state="none"} 0`,
		`orch_service_asleep{service="web",stack="shop"} 0`,
		`orch_service_tasks_wanted{service="web",stack="shop"} 2`,
		`orch_certificate_expiry_timestamp_seconds{kind="node",name="n1"} 1.9e+09`,
		requests + `"0.0008"} 9`,
		requests + `"0.0016"} 12`,
		requests + `"1.6384"} 12`,
		requests + `"+Inf"} 14`,
	} {
		if !strings.Contains(string(text), "\n"+line+"\n") {
			t.Errorf("there is no %s in:\n%s", line, text)
		}
	}
}

// An engine that doesn't lead only reports itself.
func TestFollower(t *testing.T) {
	w := httptest.NewRecorder()
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil)
	exporter(nil).ServeHTTP(w, r)
	all := parse(t, w.Body.String())
	if all["orch_engine_raft_term"] == nil || all["process_cpu_seconds_total"] == nil || all["orch_nodes"] != nil {
		t.Errorf("got:\n%s", w.Body)
	}
}
