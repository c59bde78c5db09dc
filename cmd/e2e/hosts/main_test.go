// Package hosts tests the real program on hosts with their own network, Docker and sshd. It needs root.
//
// The core tests run first, one at a time. The others call t.Parallel, because one set of hosts leaves the processor
// idle for much of the time. Only a few run at once: hosts that wait for the processor look like hosts that have
// failed. Use -parallel 1 on a busy machine.
//
//orch:covers cmd/internal/testhosts cmd/e2e/*.go cmd/e2e/hosts/world_test.go
package hosts

import (
	"flag"
	"os"
	"path"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"orch/cmd/e2e"
)

// coreTests run for every change. They are listed as functions, so that none can drop out of CI by being renamed.
// They don't call t.Parallel, because .ci/run runs other steps beside them.
var coreTests = []func(*testing.T){
	TestTutorial, TestUpgradeTakesOver, TestDatabase, TestEverythingComesBackFromNothing, TestRoutesOnHosts,
	TestDeliveredFilesExecuteOnHosts, TestOldestDocker,
}

// maxParallel limits the tests that run at once on a machine with many cores, where all hosts still share one disk.
const maxParallel = 6

func TestMain(m *testing.M) {
	flag.BoolFunc("core", "run only the tests of `make test PART=hosts`", func(string) error {
		var names []string
		for _, test := range coreTests {
			names = append(names, path.Ext(runtime.FuncForPC(reflect.ValueOf(test).Pointer()).Name())[1:])
		}
		return flag.Set("test.run", "^("+strings.Join(names, "|")+")$")
	})
	os.Exit(e2e.MainParallel(m, min(runtime.GOMAXPROCS(0)+1, maxParallel)))
}
