package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/state"
)

func TestCommandSetOf(t *testing.T) {
	path, err := os.Executable()
	require.NoError(t, err)
	self, err := os.ReadFile(path)
	require.NoError(t, err)
	require.EqualValues(t, state.CommandSet, commandSetOf(self))

	// Later versions look for this text, so it never changes. It is assembled, as a binary must have it only once.
	mark := func(set byte) string { return fmt.Sprintf("%c%s%[1]c%[3]c%[1]c", 0, "orch supports command set", set) }
	const orch, set3, set10 = "engine/api/command.proto ", "name=mesh_address,", "name=add_operator_key,"
	for binary, want := range map[string]uint32{
		orch + set3 + set10 + mark(12): 12,
		orch + set3 + set10:            10,
		orch + set3:                    3,
		orch:                           0,
		set10:                          0,
		mark(12)[:len(mark(12))-1]:     0,
	} {
		require.Equal(t, want, commandSetOf([]byte(binary)), "%q", binary)
	}
}

// answering is a cluster with one engine. It answers Info with each of its command sets in turn, then with the last.
type answering struct {
	Cluster
	sets []uint32
}

func (a *answering) Info(context.Context) (*api.InfoResponse, error) {
	set := a.sets[0]
	if len(a.sets) > 1 {
		a.sets = a.sets[1:]
	}
	return &api.InfoResponse{
		Cluster: &api.Cluster{Id: "c", Version: set}, Leader: "1", Version: "bbbbbbb",
		Engines: []*api.EngineStatus{{NodeId: "1", State: api.EngineLeader}},
	}, nil
}

func (*answering) Nodes(context.Context) ([]*api.Node, error) { return nil, errors.ErrUnsupported }

func TestDowngrade(t *testing.T) {
	const (
		installed = "data=there\nbinary=old\nversion=bbbbbbb\n"
		running   = installed + `status={"cluster_id":"c","node_id":"1","role":"engine"}`
		stopped   = installed + `prepared={"cluster_id":"c","node_id":"1","role":"engine"}` + "\n"
		bare      = "x=1"
	)
	type command func(context.Context, Options) (*Result, error)
	both, onlyRun := map[string]command{"bootstrap": Run, "upgrade": Upgrade}, map[string]command{"bootstrap": Run}
	for name, c := range map[string]struct {
		commands map[string]command
		probe    string
		join     string   // the role in which the host joins
		cluster  []uint32 // its command sets
		binary   uint32
		refusal  string // empty: the host is changed
	}{
		"older": {both, running, "", []uint32{11}, 10,
			"refusing to downgrade n1: the cluster runs orch bbbbbbb and uses command set 11, " +
				"but orch aaaaaaa (/none) only supports command set 10\n  use orch bbbbbbb or a newer one"},
		"can't tell":       {both, running, "", []uint32{3}, 0, "does not show which command set it supports"},
		"same set":         {both, running, "", []uint32{11}, 11, ""},
		"newer":            {both, running, "", []uint32{3}, 11, ""},
		"back in time":     {both, running + "\nversion_json={\"command_set\":11}", "", []uint32{10}, 10, ""},
		"raised meanwhile": {map[string]command{"upgrade": Upgrade}, running, "", []uint32{10, 10, 11}, 10, "set 11"},

		"stopped": {onlyRun, stopped + `version_json={"command_set":12}`, "", nil, 11,
			"the cluster does not answer, and the data on n1, written by orch bbbbbbb, may use command set 12"},
		"stopped, unmarked, older": {onlyRun, stopped, "", nil, 3, "may use command set 10"},
		"stopped, unmarked":        {onlyRun, stopped, "", nil, 10, ""},
		"binary is gone":           {onlyRun, "data=there", "", nil, 10, "use the orch that it ran before"},

		"new engine":  {onlyRun, bare, api.RoleEngine, []uint32{11}, 10, "uses command set 11"},
		"new worker":  {onlyRun, bare, api.RoleAgent, []uint32{11}, 10, ""},
		"new cluster": {onlyRun, bare, "", nil, 0, ""},
	} {
		for commandName, run := range c.commands {
			t.Run(name+"/"+commandName, func(t *testing.T) {
				probes := []string{c.probe}
				if c.join == api.RoleEngine {
					probes = append(probes, c.probe) // the number of engines stays odd
				}
				o, ran := world(t, probes...)
				o.Binaries["amd64"].CommandSet, o.Binaries["amd64"].build.Commit = c.binary, "aaaaaaa"
				cluster := &answering{sets: c.cluster}
				o.Connect = func(func(context.Context) (net.Conn, error)) Cluster { return cluster }
				if c.join != "" {
					o.Join = cluster
					for _, h := range o.Hosts {
						h.Role = c.join
					}
				}
				_, err := run(t.Context(), *o)
				if c.refusal == "" {
					require.NotContains(t, fmt.Sprint(err), "downgrade")
					require.NotEmpty(t, ran.String(), "%v", err)
					return
				}
				require.ErrorContains(t, err, c.refusal)
				require.Empty(t, ran.String())
			})
		}
	}
}
