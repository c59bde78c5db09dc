package spec_test

import (
	"fmt"
	"strings"
	"testing"

	"orch/engine/api"
	"orch/engine/spec"
)

// Two services on one hostname would overwrite each other's cookie, unless the names differ.
func TestStickyCookiesClash(t *testing.T) {
	for cookie, want := range map[string]bool{"affinity": true, "": false} {
		stack := &api.StackSpec{Name: "s"}
		for _, name := range []string{"web", "api"} {
			sticky := &api.Sticky{Cookie: cookie, SameSite: "lax"}
			stack.Services = append(stack.Services, &api.ServiceSpec{
				Name: name, Task: &api.TaskSpec{Image: "x"},
				Routes: []*api.RouteSpec{{Host: "a.test", Path: "/" + name, Sticky: sticky}},
			})
		}
		if got := fmt.Sprint(spec.Validate(stack)); strings.Contains(got, "also sets the cookie") != want {
			t.Errorf("cookie %q: %s", cookie, got)
		}
	}
}
