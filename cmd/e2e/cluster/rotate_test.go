package cluster

import (
	"strings"
	"testing"
)

// The demoted engine and a worker miss the whole rotation. They and a context come back by themselves.
func TestADemotionRotatesTheCA(t *testing.T) {
	f := newFleet(t)
	f.three()
	f.join("n4", "n1", f.token("n1", "worker"))
	f.up("n1", "n1", "n2", "n3", "n4")
	f.on("n1", "operator", "add", "ann", "--role", "view", "--out", "ann.json")
	f.on("n1", "context", "import", "ann", "ann.json")
	for _, role := range []string{"engine", "worker"} { // the rotation would wait for the tokens that were used above
		f.on("n1", "cluster", "token", role, "--rotate", "--valid", "1ms")
	}
	f.kill("n3")
	f.kill("n4")
	f.eventually("they are seen", func() bool {
		out, _ := f.try("n1", "node", "ls")
		return strings.Count(out, " down ") == 2
	})
	f.on("n1", "node", "demote", "n3")
	f.eventually("the old CA is dropped", func() bool {
		out, _ := f.try("n1", "events")
		return strings.Contains(out, "the old CA is dropped")
	})
	f.start("n3")
	f.start("n4")
	f.up("n1", "n1", "n2", "n3", "n4")
	f.on("n1", "node", "promote", "n3")
	f.voters("n3", "n1", "n2", "n3")
	f.on("n1", "node", "ls", "--context", "ann")
}
