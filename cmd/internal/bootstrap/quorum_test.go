package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"orch/engine/api"
)

// leaderless is a cluster without a quorum. Like engine/clusterapi/leaderproxy, it answers reads from the engine's own
// state and refuses changes.
type leaderless struct{ Cluster }

func (leaderless) Info(context.Context) (*api.InfoResponse, error) {
	return &api.InfoResponse{Cluster: &api.Cluster{Id: "c", Name: "orch"}, Reason: "no leader: it has 3 engines"}, nil
}

func (leaderless) Admit(context.Context, *api.AdmitRequest) (*api.Membership, error) {
	return nil, errors.New("no leader")
}

// Results of the probe on the hosts of a cluster with the engines n1, n2 and n3.
const (
	unreachableHost = ""
	wipedHost       = "x=1"
)

func runningHost(node, role, state string) string {
	return fmt.Sprintf("binary=new\n"+`status={"cluster_id": "c", "node_id": %q, "role": %q, "state": %q, "engines": [`+
		`{"node_id": "1", "name": "n1"}, {"node_id": "2", "name": "n2"}, {"node_id": "3", "name": "n3"}]}`,
		node, role, state)
}

func stoppedEngine(node string) string {
	return fmt.Sprintf("binary=new\n"+`prepared={"cluster_id": "c", "node_id": %q, "role": "engine"}`, node)
}

func TestWithoutAQuorum(t *testing.T) {
	engine := func(node string) string { return runningHost(node, api.RoleEngine, api.HostRunning) }
	worker := runningHost("4", api.RoleAgent, api.HostRunning)
	expired := func(node string) string {
		return strings.NewReplacer("binary=new", "binary=old",
			`"role"`, `"certificate_until": "1999-01-01T00:00:00Z", "role"`).Replace(engine(node))
	}
	const recover = "run `orch cluster recover` on n1"
	for name, c := range map[string]struct {
		command func(context.Context, Options) (*Result, error)
		probes  []string
		join    bool
		want    string   // part of the error
		changed []string // hosts
	}{
		"wiped":       {Run, []string{engine("1"), wipedHost, wipedHost, worker}, false, recover, nil},
		"unreachable": {Run, []string{engine("1"), unreachableHost, unreachableHost, wipedHost}, false, recover, nil},
		"joining":     {Run, []string{wipedHost}, true, "`orch cluster recover` on one that is left", nil},
		"all lost":    {Run, []string{wipedHost, wipedHost, wipedHost, worker}, false, "`orch cluster restore`", nil},
		"locked": {
			Run, []string{engine("1"), runningHost("2", api.RoleEngine, api.HostLocked), wipedHost}, false,
			"n2 are locked: run `orch cluster unlock`", nil,
		},
		"stopped": {Run, []string{engine("1"), stoppedEngine("2"), wipedHost, worker}, false, recover, []string{"n2"}},
		"all stopped": {
			Run, []string{stoppedEngine("1"), stoppedEngine("2"), stoppedEngine("3"), wipedHost}, false, recover,
			[]string{"n1", "n2", "n3"},
		},
		"expired": {
			Run, []string{engine("1"), expired("2"), expired("3"), worker}, false, "could be started",
			[]string{"n2", "n3"},
		},
		"upgrade of expired": {Upgrade, []string{expired("1"), expired("2")}, false, "`orch bootstrap`", nil},
		"upgrade":            {Upgrade, []string{engine("1")}, false, recover, nil},
		"upgrade of wiped":   {Upgrade, []string{engine("1"), wipedHost, wipedHost}, false, recover, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o, log := world(t, c.probes...)
				o.Connect = func(func(context.Context) (net.Conn, error)) Cluster { return leaderless{} }
				o.Binaries["amd64"].CommandSet = api.CommandSet
				if c.join {
					o.Join = leaderless{}
				}
				var changed []string
				o.Report = func(e Event) {
					if e.Op == OpLock { // the first change, which these hosts refuse
						changed = append(changed, e.Host)
					}
				}
				started := time.Now()
				_, err := c.command(t.Context(), *o)
				if err == nil || !strings.Contains(err.Error(), c.want) {
					t.Errorf("%v; want %q", err, c.want)
				}
				if slices.Sort(changed); !slices.Equal(changed, c.changed) || c.changed == nil && log.Len() > 0 {
					t.Errorf("it changed %v, want %v:\n%s", changed, c.changed, log)
				}
				if took := time.Since(started); c.changed == nil && took > electionTimeout { // simulated time
					t.Errorf("it took %s", took)
				}
			})
		})
	}
}
