package problem

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestAdviceSaysWhomToAsk(t *testing.T) {
	const admin, shop = " (ask an admin)", " (ask an operator who may deploy stack shop)"
	const blog = " (ask an operator who may deploy stack blog)"
	readers := []*api.InfoResponse{
		{Role: api.RoleAdmin}, {Role: api.RoleDeploy}, {Role: api.RoleDeploy, Stacks: []string{"sh*"}},
		{Role: api.RoleView},
	}
	for advice, remarks := range map[string][4]string{
		"run `orch explain shop/web`":        {},
		"see `orch backup target ls`":        {},
		"set `drain`":                        {},
		"run `orch rebalance shop`":          {"", admin, admin, admin},
		"run `orch volume purge shop/data`":  {"", admin, admin, admin},
		"see `journalctl -u orch`":           {"", admin, admin, admin},
		"run `orch deploy --rebuild`":        {"", "", "", shop},
		"run `orch backup run shop/data`":    {"", "", "", shop},
		"run `orch stack stop blog`":         {"", "", blog, blog},
		"run `orch service scale blog/db=1`": {"", "", blog, blog},
	} {
		down := NodeDown(&api.Node{Name: "a"}, time.Time{})
		down.Consequences = []Finding{subject(KindService, "shop/web").finding(CodeServiceWarning, "", advice)}
		for i, reader := range readers {
			require.Equal(t, advice+remarks[i], down.For(reader).Consequences[0].Advice, reader)
		}
	}
}
