package endpoints

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"orch/engine/api"
)

func TestRunningTasksServeWhileNoneIsReady(t *testing.T) {
	tab := wide()
	web := tab.services["s/web"]
	web.Ports[0].Publish = 8080
	local := map[string]Local{"1": {Address: "10.1.0.11"}, "2": {}} // 1 has just failed its check; 2 hasn't started
	check := func(addresses, tasks []string, why string) {
		t.Helper()
		for _, v := range tab.virtuals("n", local, &insides{})["s/a"] {
			if v.Address == "10.1.0.2" {
				assert.Equal(t, addresses, v.Targets, why)
			}
		}
		var got []string
		for _, target := range tab.routes("n", local)[0].Targets {
			got = append(got, target.TaskId)
		}
		assert.Equal(t, tasks, got, why)
	}
	web.ServeUnready = true
	check([]string{"10.1.0.13"}, []string{"3"}, "one is ready")
	tab.endpoints["3"].Starting, tab.endpoints["3"].Unready = true, true
	check([]string{"10.1.0.11", "10.1.0.13"}, []string{"1", "3"}, "none is ready")
	assert.Empty(t, tab.targets(tab.byService["s/web"], &api.PortSpec{Target: 80}, "n", local), "routes")
	web.ServeUnready = false
	check(nil, nil, "without serve_unready")
}
