package simulate_test

import (
	"strings"
	"testing"

	"orch/engine/api"
	"orch/engine/simulate"
)

// A first release has events and a result.
func TestFirst(t *testing.T) {
	events, result, err := simulate.First(stack("web:1", 2))
	want := `+ app/web.1#1 web:1 on host
+ app/web.2#1 web:1 on host
  app/web.1#1 ready
  app/web.2#1 ready
succeeded after 10s`
	if got := strings.Join(append(events, result), "\n"); err != nil || got != want {
		t.Errorf("%v, got\n%s", err, got)
	}
	far := stack("web:1", 1)
	far.Spec.Services[0].Placement = &api.Placement{Constraints: []string{"node.labels.zone == b"}}
	if _, result, err = simulate.First(far); err != nil || !strings.Contains(result, "zone == b") {
		t.Errorf("%q, %v", result, err)
	}
}
