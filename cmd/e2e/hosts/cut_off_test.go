package hosts

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
)

//orch:covers agent/dataplane/arp.go engine/clusterapi/leaderproxy engine/membership/*.go
//orch:covers engine/monitor/problem/cut_off.go cmd/internal/clients/detour.go

// Only the path between the leader and one engine is broken. The third engine reaches both.
func TestEngineCutOffFromTheLeader(t *testing.T) {
	t.Parallel()
	w := e2e.NewHosts(t, testhosts.Options{})
	w.Form()
	lead, rest := w.Leader()
	cut, witness := rest[0], rest[1]
	file := filepath.Join(w.Dir, "operator.json")
	w.Orch(lead, "operator", "add", "remote", "--role", "admin", "--out", file)
	putEngineFirst(t, file, cut.Name)
	remote := func(args ...string) *e2e.Cmd { return w.Command(witness, append(args, "--context", file)...) }

	e2e.Must(t, e2e.On(t, lead, "ip", "neighbour", "replace", cut.Addr, "lladdr", "02:00:0a:4e:01:99",
		"dev", "eth0", "nud", "permanent").Run())

	// The engine says what it knows, and doesn't claim that the quorum is lost.
	whyCutOff := lead.Name + " leads the cluster and " + witness.Name + " reaches it"
	w.Doctor(cut).Finds(whyCutOff)
	out, err := w.Write(cut)
	require.Error(t, err)
	e2e.Says(t, out, whyCutOff)

	// Commands that reach it first go on to another engine.
	e2e.Must(t, remote("operator", "add", "another", "--out", filepath.Join(w.Dir, "another.json")).Run())
	evidence := []string{
		"orch runs there and reaches " + witness.Name, "ip neighbour del " + cut.Addr + " dev eth0",
		"the path between " + cut.Name + " and the leader " + lead.Name + " is at fault",
	}
	e2e.Doctor{T: t, Command: remote}.Finds(evidence...)
	e2e.Says(t, w.Orch(lead, "cluster", "info"), "it is cut off from the leader")
	refusal, err := remote("node", "demote", witness.Name).CombinedOutput()
	require.Error(t, err)
	e2e.Says(t, string(refusal), "would lose its quorum")
	checks, err := remote("network", "check").CombinedOutput()
	require.Error(t, err)
	e2e.Says(t, string(checks), evidence...)

	// An engine that starts during the fault has no state, but learns the same.
	w.Kill(cut)
	w.Start(cut)
	w.Doctor(cut).Finds(whyCutOff, "check the network between this engine and the leader")
	e2e.Must(t, remote("node", "ls").Run())

	e2e.Must(t, e2e.On(t, lead, "ip", "neighbour", "del", cut.Addr, "dev", "eth0").Run())
	w.Whole()
	w.Doctor(cut).Healed()
}

// putEngineFirst edits a context's file, so that commands try an engine before the others.
func putEngineFirst(t *testing.T, file, name string) {
	var saved map[string]any
	e2e.Must(t, json.Unmarshal([]byte(e2e.Read(t, file)), &saved))
	engines := saved["credentials"].(map[string]any)["engines"].([]any)
	i := slices.IndexFunc(engines, func(e any) bool { return e.(map[string]any)["name"] == name })
	engines[0], engines[i] = engines[i], engines[0]
	text, err := json.Marshal(saved)
	e2e.Must(t, err)
	e2e.Must(t, os.WriteFile(file, text, 0o600))
}
