package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"orch/cmd/e2e"
)

// The laptop is connected to n1, which keeps running after its removal because its task is slow to stop.
func TestAClientMovesOnFromARemovedEngine(t *testing.T) {
	f := newFleet(t)
	f.init("n1")
	f.on("n1", "operator", "add", "ann", "--role", "admin", "--out", "ann.json")
	f.on("laptop", "context", "import", "ann", "ann.json")
	playbook := fmt.Sprintf(`
stack("slow", services = [service("slow", runtime = "process", update = rollout(monitor = "0s"),
    command = ["sh", "-c", "trap '' TERM; exec sleep %s"], stop_grace = "2m")])`, f.word)
	e2e.Must(t, os.WriteFile(filepath.Join(f.dir, "slow.star"), []byte(playbook), 0o600))
	f.on("n1", "run", "slow.star")
	f.join("n2", "n1", f.token("n1", "engine"))
	f.join("n3", "n1", f.token("n1", "engine"))
	f.voters("n1", "n1", "n2", "n3")

	f.on("laptop", "node", "rm", "--force", "n1", "n3", "--context", "ann")
	f.voters("n2", "n2")
	f.refused("n1", "this engine was removed", "node", "label", "n2", "by=n1")
}

func TestAnEngineRemovesItselfAndAnother(t *testing.T) {
	f := newFleet(t)
	f.three()
	e2e.Says(t, f.on("n2", "node", "rm", "--force", "n2", "n3"), "Removed node n2.", "Removed node n3.")
	f.voters("n1", "n1")
}

// The command demotes the host's own engine, which may stop before it has forwarded the removal. Either way, what the
// command says must be true.
func TestADrainedEngineRemovesItselfOrSaysHowToFinish(t *testing.T) {
	f := newFleet(t)
	f.three()
	f.on("n3", "node", "drain", "n3", "--wait")
	out, err := f.try("n3", "node", "rm", "n3")
	if err != nil {
		e2e.Says(t, out, "demoted, but not removed", "through another engine")
		out = f.on("n1", "node", "rm", "n3")
	}
	e2e.Says(t, out, "Removed node n3.")
	f.left("n3")
	f.voters("n1", "n1", "n2")
}
