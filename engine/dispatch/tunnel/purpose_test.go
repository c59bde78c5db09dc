package tunnel

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestBriefPurposeHasNoArguments(t *testing.T) {
	command := func(argv ...string) *api.TunnelStart {
		return &api.TunnelStart{What: &api.TunnelStart_Command{Command: &api.TunnelCommand{Argv: argv}}}
	}
	console := &api.TunnelConsole{Command: &api.TunnelCommand{Argv: []string{"psql", "password=tiger"}}}
	for want, start := range map[string]*api.TunnelStart{
		"a shell":  command(),
		"ls":       command("ls"),
		"port ...": command("port", "--password=tiger"),
		"psql ...": {What: &api.TunnelStart_Console{Console: console}},
		"port 80":  {What: &api.TunnelStart_Port{Port: &api.TunnelPort{Port: 80}}},
	} {
		require.Equal(t, want, briefPurpose(start))
	}
}
