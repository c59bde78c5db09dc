package target

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

// overSSH is a cluster whose target is an OpenSSH server with the default of MaxStartups in sshd_config(5): while 10
// logins are under way, it may drop any further connection.
type overSSH struct {
	*cluster
	logins atomic.Int32
}

func (s *overSSH) Ask(ctx context.Context, node string, ask *api.Ask) (*api.Answer, error) {
	defer s.logins.Add(-1)
	if s.logins.Add(1) > 10 {
		return nil, errors.New("kex_exchange_identification: read: Connection reset by peer")
	}
	<-time.After(time.Second)
	return s.cluster.Ask(ctx, node, ask)
}

func TestManyNodesDoNotOverrunAnSSHServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		for i := range 30 {
			name := fmt.Sprint("n", i)
			node := &api.Node{Id: name, Name: name, Role: api.RoleAgent}
			c.apply(&api.Command{Kind: &api.Command_PutNode{PutNode: node}})
			c.setNode(name, api.NodeUp, api.CommandSet)
		}
		change, err := NewChange(c.state.View(), c.key, disk(), "ann")
		require.NoError(t, err)
		out, err := change.Test(t.Context(), c.state.View(), &overSSH{cluster: c}, "e1")
		require.NoError(t, err)
		require.Len(t, out.Tested, 33)
	})
}
