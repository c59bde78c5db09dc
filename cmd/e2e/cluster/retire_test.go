package cluster

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"orch/cmd/e2e"
	"orch/cmd/internal/socket"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
)

// A laptop retires the leader, which is the only engine that its context knew at first.
func TestRetireFromALaptop(t *testing.T) {
	f := newFleet(t)
	f.init("n1")
	f.on("n1", "operator", "add", "ann", "--role", "admin", "--out", "ann.json")
	f.on("laptop", "context", "import", "ann", "ann.json")
	f.deploy("n1", 1)
	f.join("n2", "n1", f.token("n1", "engine"))
	f.voters("n1", "n1", "n2")
	f.refused("laptop", "`orch node drain n1 --volumes --wait`", "node", "rm", "n1", "--context", "ann")
	f.on("laptop", "node", "drain", "n1", "--volumes", "--wait", "--context", "ann")
	before := f.tasks("n2")
	e2e.Says(t, f.on("laptop", "node", "rm", "n1", "--context", "ann"), "no engine may fail", "Removed node n1.")
	f.left("n1")
	f.refused("n1", "no cluster runs here", "ps") // and not that orch died
	f.on("laptop", "node", "label", "n2", "last=yes", "--context", "ann")
	f.same("n2", "retired", before)
	f.doctor("n2").Healed()
}

// A host that leaves against the cluster's will takes no new task while its last one stops.
func TestForcedLeaveTakesNoTasks(t *testing.T) {
	f := newFleet(t)
	f.init("n1")
	f.join("n2", "n1", f.token("n1", "worker"))
	f.up("n1", "n1", "n2")
	stopping := filepath.Join(f.dir, "stopping")
	playbook := fmt.Sprintf(`
here = dict(runtime = "process", constraints = ["node.role == worker"], update = rollout(monitor = "0s"))
script = "trap 'touch $0; while [ -e $0 ]; do sleep 0.2; done; exit' TERM; touch $0.ready; sleep %[2]s & wait"
stack("leaving", services = [
    service("slow", command = ["sh", "-c", script, %[1]q], stop_grace = "10m", at_most_one = True, **here),
    service("late", command = ["sleep", %[2]q], replicas = 0, **here),
])`, stopping, f.word)
	e2e.Must(t, os.WriteFile(filepath.Join(f.dir, "leaving.star"), []byte(playbook), 0o600))
	f.on("n1", "run", "leaving.star")
	f.eventually("its task runs", func() bool { _, err := os.Stat(stopping + ".ready"); return err == nil })
	left := make(chan string, 1)
	go func() {
		out, _ := f.try("n2", "cluster", "leave", "--force")
		left <- out
	}()
	f.eventually("its task is stopping", func() bool { _, err := os.Stat(stopping); return err == nil })
	f.refused("n1", "did not converge", "service", "scale", "--timeout", "2s", "leaving/late=1")
	f.eventually("it is down", func() bool { return strings.Contains(f.on("n1", "node", "ls"), " down ") })
	f.doctor("n1").Finds("node n2: it has been down")
	e2e.Must(t, os.Remove(stopping))
	e2e.Says(t, <-left, "This host has left", "`orch node rm n2`")
	f.left("n2")
	if pids := e2e.Processes(f.word); len(pids) > 0 {
		t.Errorf("tasks still run: %v", pids)
	}
	f.on("n1", "node", "rm", "n2")
	f.on("n1", "stack", "rm", "leaving")
	f.doctor("n1").Healed()
}

// With one of four engines down, an election needs the old leader's vote. So it has to be over before the demotion,
// which gives that host a worker's certificate, and before the removal, which stops it.
func TestLeaderGoesWhileAnEngineIsDown(t *testing.T) {
	f := newFleet(t)
	f.three()
	f.join("n4", "n1", f.token("n1", "engine"))
	f.voters("n1", "n1", "n2", "n3", "n4")
	leader := f.leader("n1")
	rest := slices.DeleteFunc([]string{"n1", "n2", "n3", "n4"}, func(n string) bool { return n == leader })
	f.kill(rest[0])
	f.eventually("it is seen", func() bool { return f.engines(leader)[rest[0]] == "unreachable" })
	once := func(at string, options ...connect.ClientOption) apiconnect.ClusterServiceClient { // it doesn't retry
		h := socket.Client(func(ctx context.Context) (net.Conn, error) { return socket.Dial(ctx, f.home(at)) })
		return apiconnect.NewClusterServiceClient(h, socket.URL, options...)
	}
	demotion := connect.NewRequest(&api.UpdateNodeRequest{Node: leader, Role: "worker"})
	_, err := once(leader).UpdateNode(t.Context(), demotion)
	e2e.Must(t, err)
	if f.leader(rest[1]) == leader {
		t.Fatal("the leader must leave its demotion to its successor")
	}
	f.eventually("three engines are left", func() bool { return len(f.engines(rest[1])) == 3 })
	f.on(rest[1], "node", "promote", leader)
	alive := append(rest[1:], leader)
	leader = f.leader(rest[1])
	other := alive[(slices.Index(alive, leader)+1)%len(alive)]
	removal := connect.NewRequest(&api.DeleteNodeRequest{Node: leader, Force: true})
	_, err = once(other, connect.WithGRPC()).DeleteNode(t.Context(), removal)
	e2e.Must(t, err)
	f.left(leader)
	f.on(other, "node", "label", other, "quorum=yes")
}
