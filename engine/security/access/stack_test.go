package access_test

import (
	"strings"
	"testing"

	"orch/engine/api"
	"orch/engine/security/access"
	"orch/engine/security/ca"
	"orch/engine/state"
)

func TestALimitedOperatorGetsNoMetrics(t *testing.T) {
	s := state.New()
	o := &api.Operator{Name: "ci", Role: api.RoleDeploy, KeyDigest: "key", Stacks: []string{"shop-*"}}
	if r := s.Apply(1, &api.Command{Kind: &api.Command_PutOperator{PutOperator: o}}); r.Err != nil {
		t.Fatal(r.Err)
	}
	id := ca.Identity{Role: ca.Operator, ID: "ci", Key: "key", Verified: true}
	if access.Check(s.View(), id, access.Metrics) == nil {
		t.Error("they name all stacks")
	}
}

// An operator that is limited to some stacks changes nothing else, whatever the command.
func TestMayPropose(t *testing.T) {
	s := state.New()
	put := func(name string, stacks ...string) ca.Identity {
		o := &api.Operator{Name: name, Role: api.RoleDeploy, KeyDigest: "key", Stacks: stacks}
		if r := s.Apply(1, &api.Command{Kind: &api.Command_PutOperator{PutOperator: o}}); r.Err != nil {
			t.Fatal(r.Err)
		}
		return ca.Identity{Role: ca.Operator, ID: name}
	}
	limited, free := put("ci", "shop-*", "blog"), put("ops")
	local := ca.Identity{Role: ca.Operator, ID: "ci", Local: true}
	release := func(stack string) *api.Command {
		put := &api.PutRelease{Release: &api.Release{Stack: stack}}
		return &api.Command{Kind: &api.Command_PutRelease{PutRelease: put}}
	}
	stop := func(stack string) *api.Command {
		return &api.Command{Kind: &api.Command_SetStack{SetStack: &api.SetStack{Name: stack}}}
	}
	rotate := func(stacks ...string) *api.Command {
		put := &api.PutSecretRotation{Rotation: &api.SecretRotation{Stacks: stacks}}
		return &api.Command{Kind: &api.Command_PutSecretRotation{PutSecretRotation: put}}
	}
	bringing := func(secretOf string) *api.Command {
		c := release("blog")
		c.GetPutRelease().Secrets = []*api.SecretValue{{Stack: secretOf, Name: "pw"}}
		return c
	}
	removed := ca.Identity{Role: ca.Operator, ID: "gone", Key: "key"}
	if access.MayPropose(s.View(), removed, release("blog")) == nil {
		t.Error("an operator that was removed during its request is no longer limited")
	}
	signal := &api.SignalRollout{ServiceId: "x/y"}
	for name, row := range map[string]struct {
		command *api.Command
		may     bool
	}{
		"release of shop-eu":   {release("shop-eu"), true},
		"release of blog":      {release("blog"), true},
		"release of shop":      {release("shop"), false},
		"release without name": {release(""), false},
		"its own secret":       {bringing("blog"), true},
		"the cluster's secret": {bringing(""), false},
		"another's secret":     {bringing("x"), false},
		"stop":                 {stop("blog"), true},
		"stop another":         {stop("x"), false},
		"rotation":             {rotate("blog", "shop-eu"), false},
		"rotation in another":  {rotate("blog", "x"), false},
		"rotation in none":     {rotate(), false},
		"job": {
			&api.Command{Kind: &api.Command_StartRun{StartRun: &api.StartRun{ServiceId: "blog/backup"}}}, true},
		"cancel": {
			&api.Command{Kind: &api.Command_CancelRun{CancelRun: &api.CancelRun{ServiceId: "x/y"}}}, false},
		"rollout": {&api.Command{Kind: &api.Command_SignalRollout{SignalRollout: signal}}, false},
		"secret of the cluster": {
			&api.Command{Kind: &api.Command_PutSecret{PutSecret: &api.SecretValue{Name: "x"}}}, false},
		"node":    {&api.Command{Kind: &api.Command_SetNode{SetNode: &api.SetNode{Id: "x"}}}, false},
		"record":  {&api.Command{Kind: &api.Command_Audited{Audited: &api.Audited{}}}, true},
		"nothing": {&api.Command{}, false},
	} {
		err := access.MayPropose(s.View(), limited, row.command)
		const want = `"ci" may only change the stacks shop-*, blog`
		if (err == nil) != row.may || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", name, err)
		}
		for _, who := range []ca.Identity{free, local, {}, {Role: ca.Engine, ID: "ci"}} {
			if err := access.MayPropose(s.View(), who, row.command); err != nil {
				t.Errorf("%s by %v: %v", name, who, err)
			}
		}
	}
}
