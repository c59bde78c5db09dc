package access_test

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/security/access"
	"orch/engine/security/ca"
	"orch/engine/state"
)

var start = time.Unix(1_000_000_000, 0)

// callers are the identities of callers that cluster knows, by what they are.
var callers = map[string]ca.Identity{
	"agent":    {Role: ca.Agent, ID: "worker", Key: "worker's key", Verified: true},
	"engine":   {Role: ca.Engine, ID: "n1", Key: "n1's key", Verified: true},
	"viewer":   {Role: ca.Operator, ID: "vera", Key: "vera's key", Verified: true},
	"deployer": {Role: ca.Operator, ID: "dan", Key: "dan's key", Verified: true},
	"admin":    {Role: ca.Operator, ID: "ann", Key: "ann's key", Verified: true},
}

// cluster returns a state with the callers and a removed node.
func cluster(t *testing.T) state.View {
	t.Helper()
	node := func(id, role string) *api.Command {
		return &api.Command{Kind: &api.Command_PutNode{PutNode: &api.Node{
			Id: id, Name: id, Role: role, KeyDigest: id + "'s key", RoleSince: timestamppb.New(start),
			Availability: api.NodeActive, Status: api.NodeUp, EngineAddress: id + ":4747",
		}}}
	}
	operator := func(name, role string) *api.Command {
		return &api.Command{Kind: &api.Command_PutOperator{PutOperator: &api.Operator{
			Name: name, Role: role, KeyDigest: name + "'s key",
		}}}
	}
	s := state.New()
	for i, c := range []*api.Command{
		{Kind: &api.Command_PutCluster{PutCluster: &api.Cluster{Id: "c", Name: "test", Version: state.CommandSet}}},
		node("n1", api.RoleEngine), node("worker", api.RoleAgent), node("gone", api.RoleAgent),
		operator("vera", api.RoleView), operator("dan", api.RoleDeploy), operator("ann", api.RoleAdmin),
		{Kind: &api.Command_RemoveNode{RemoveNode: &api.RemoveNode{Id: "gone"}}},
	} {
		c.Time, c.Version = timestamppb.New(start), state.CommandSet
		if r := s.Apply(uint64(i+1), c); r.Err != nil {
			t.Fatal(r.Err)
		}
	}
	return s.View()
}

// methods returns the procedures of all methods of an engine, by name.
func methods() map[string]string {
	all := map[string]string{}
	for procedure, m := range api.Methods() {
		if api.PolicyOf(procedure) != nil {
			all[string(m.Name())] = procedure
		}
	}
	return all
}

// Nobody but operators may call the cluster's methods, each role no more than its own. An agent's certificate,
// even a stolen one, only allows what agents need. This pins the roles of released methods: new ones needn't be added.
func TestWhoMayCallWhat(t *testing.T) {
	const (
		join  = "Join Login "
		views = "Info Plan WatchStack WatchRollout ListStacks ListReleases ListTasks ListServices ListNodes " +
			"ListNetworks CheckNetworks ListVolumes InspectService InspectNode Logs Events ListSecrets RenewOperator " +
			"ListRoutes GetRouteSettings GetUsage GetMetrics ListJobs ListWebhooks " +
			"Explain GetPlaybook ListConfigs PreviewLoss GetLogin GetRecipient CreateLoginLink "
		deploys = "Apply SetStack RollbackStack ScaleService UpdateService RestartService RollbackService " +
			"RemoveService SignalRollout PutSecret RemoveSecret RotateSecret RemoveVolume RetryRoute RenewRoute " +
			"Tunnel OpenTunnel RunJob CancelJob "
		admins = "UpdateNode DeleteNode Rebalance CreateToken Admit RotateCA Autolock UnlockKey AddOperator " +
			"ListOperators DeleteOperator Backup SetRouteSettings " +
			"Audit SetLogin SetLogArchive PutWebhook RemoveWebhook TestWebhook "
		agents  = "Session PublishLogs Renew Leave JoinTunnel "
		engines = "Announce Keys "
	)
	v, procedures := cluster(t), methods()
	ids := maps.Clone(callers)
	ids["nobody"] = ca.Identity{}
	ids["local admin"] = ca.Identity{Role: ca.Operator, ID: "root", Verified: true, Local: true}
	for who, may := range map[string]string{
		"nobody":      join,
		"agent":       join + agents,
		"engine":      join + agents + engines,
		"viewer":      join + views,
		"deployer":    join + views + deploys,
		"admin":       join + views + deploys + admins,
		"local admin": join + views + deploys + admins,
	} {
		allowed := strings.Fields(may)
		for _, name := range strings.Fields(join + views + deploys + admins + agents + engines) {
			want := slices.Contains(allowed, name)
			if err := access.Check(v, ids[who], procedures[name]); (err == nil) != want {
				t.Errorf("%s by %s: %v", name, who, err)
			}
		}
		// One method doesn't exist, and the other has no policy.
		for _, procedure := range []string{"/orch.v1.ClusterService/Nope", apiconnect.HostServiceUnlockProcedure} {
			refused(t, access.Check(v, ids[who], procedure), connect.CodeUnimplemented, "")
		}
	}
}

// An expired certificate, or one of a replaced CA, only allows its holder to renew it.
func TestExpiredCertificate(t *testing.T) {
	v := cluster(t)
	for who, id := range callers {
		id.Verified = false
		for name, procedure := range methods() {
			err := access.Check(v, id, procedure)
			renews := name == "Renew" && id.Role != ca.Operator || name == "RenewOperator" && id.Role == ca.Operator
			if (err == nil) != (renews || name == "Join" || name == "Login") {
				t.Errorf("%s by %s: %v", name, who, err)
			}
		}
	}
	id := callers["agent"]
	id.Verified = false
	refused(t, access.Check(v, id, apiconnect.NodeServiceLeaveProcedure), connect.CodeUnauthenticated, api.ReasonRenew)
}

func refused(t *testing.T, err error, code connect.Code, reason string) {
	t.Helper()
	var refusal *connect.Error
	if !errors.As(err, &refusal) || refusal.Code() != code || refusal.Meta().Get(api.ReasonHeader) != reason {
		t.Errorf("got %v, want %s with reason %q", err, code, reason)
	}
}

// The state decides, not the certificate: a removed node, a new key and a changed role take effect immediately.
func TestStateDecides(t *testing.T) {
	const renew, keys = apiconnect.NodeServiceRenewProcedure, apiconnect.NodeServiceKeysProcedure
	v := cluster(t)
	gone := ca.Identity{Role: ca.Agent, ID: "gone", Key: "gone's key", Verified: true}
	refused(t, access.Check(v, gone, renew), connect.CodePermissionDenied, api.ReasonRemoved)
	unknown := ca.Identity{Role: ca.Agent, ID: "nope", Key: "nope's key", Verified: true}
	refused(t, access.Check(v, unknown, renew), connect.CodePermissionDenied, "")
	for _, who := range []string{"agent", "viewer"} {
		id := callers[who]
		id.Key = "another key"
		for _, procedure := range []string{renew, apiconnect.ClusterServiceRenewOperatorProcedure} {
			refused(t, access.Check(v, id, procedure), connect.CodePermissionDenied, "")
		}
	}
	promoted := callers["agent"]
	promoted.Role = ca.Engine // says the certificate alone
	refused(t, access.Check(v, promoted, keys), connect.CodePermissionDenied, "")
}

// A peer's certificate may be newer than this engine's state, so it counts for raft unless the state is newer.
func TestRaft(t *testing.T) {
	v := cluster(t)
	engine := func(id string, issued time.Time) ca.Identity {
		return ca.Identity{Role: ca.Engine, ID: id, Verified: true, Issued: issued}
	}
	expired := engine("n1", start)
	expired.Verified = false
	for name, tc := range map[string]struct {
		id  ca.Identity
		may bool
	}{
		"an engine":                         {engine("n1", start), true},
		"an engine that isn't known yet":    {engine("n9", start), true},
		"promoted after the state":          {engine("worker", start.Add(time.Hour)), true},
		"demoted after its certificate":     {engine("worker", start.Add(-time.Hour)), false},
		"removed":                           {engine("gone", start.Add(time.Hour)), false},
		"with an expired certificate":       {expired, false},
		"an agent":                          {callers["agent"], false},
		"an operator, whatever its role is": {callers["admin"], false},
	} {
		if err := access.Raft(v, tc.id); (err == nil) != tc.may {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A viewer changes nothing, except that it may log in elsewhere.
func TestViewersOnlyRead(t *testing.T) {
	v := cluster(t)
	for name, procedure := range methods() {
		may := access.Check(v, callers["viewer"], procedure) == nil
		anyone := access.Check(v, ca.Identity{}, procedure) == nil // with a token
		if may && !anyone && api.PolicyOf(procedure).GetAudit() != nil && name != "CreateLoginLink" {
			t.Errorf("a viewer may call %s, which changes something", name)
		}
	}
}

// An operator may be removed, or expire, while its request is being served. It must not lose its limits with its row.
func TestRemovedOperatorChangesNothing(t *testing.T) {
	stop := &api.Command{Kind: &api.Command_SetStack{SetStack: &api.SetStack{Name: "bank"}}}
	if access.MayPropose(cluster(t), ca.Identity{Role: ca.Operator, ID: "gone", Verified: true}, stop) == nil {
		t.Error("it may stop a stack")
	}
}

func TestForward(t *testing.T) {
	v := cluster(t)
	for name, tc := range map[string]struct {
		id, key           string
		isRaftMember, may bool
	}{
		"an engine":               {"n1", "n1's key", true, true},
		"joining or promoted":     {"n1", "n1's key", false, true},
		"being demoted":           {"worker", "worker's key", true, true},
		"demoted":                 {"worker", "worker's key", false, false},
		"removed, with a vote":    {"gone", "gone's key", true, false},
		"unknown":                 {"n9", "n9's key", false, false},
		"another key for that id": {"n1", "gone's key", true, false},
	} {
		peer := ca.Identity{Role: ca.Engine, ID: tc.id, Key: tc.key, Verified: true}
		if err := access.Forward(v, peer, func(string) bool { return tc.isRaftMember }); (err == nil) != tc.may {
			t.Errorf("%s: %v", name, err)
		}
	}
}
