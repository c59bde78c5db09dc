package builtins

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"orch/engine/api"
)

func TestASingleWriterOnSharedStorageStaysSingle(t *testing.T) {
	const nfs = `volume("d", options = {"type": "nfs", "o": "addr=10.0.0.1", "device": ":/d"})`
	const writes = `mounts = [mount(` + nfs + `, "/d")]`
	for arguments, want := range map[string]bool{
		writes: true,
		`mounts = [mount(volume("d", pin = False), "/d")]`:                true,
		`mounts = [bind("/mnt/d", "/d", pin = False)]`:                    true,
		`mounts = [mount(volume("d"), "/d")]`:                             false,
		`mounts = [mount(volume("d", pin = False, shared = True), "/d")]`: false,
		`mounts = [mount(` + nfs + `, "/d", read_only = True)]`:           false,
		writes + `, at_most_one = False`:                                  false,
		writes + `, replicas = 2`:                                         false,
		writes + `, reschedule_after = "1m"`:                              false,
		writes + `, update = rollout(order = "start-first")`:              false,
	} {
		run := &Run{}
		s := messageOf(evalWith(t, run, `service("a", image = "x", `+arguments+`)`))
		assert.Empty(t, run.Problems, arguments)
		assert.Equal(t, want, s.(*api.ServiceSpec).AtMostOne, arguments)
	}
}
