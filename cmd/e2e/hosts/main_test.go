// Package hosts tests the real program on hosts with their own network, Docker and sshd. It needs root. The tests run
// one after the other: hosts that wait for the CPU look like hosts that have failed.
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
var coreTests = []func(*testing.T){
	TestClusterOnHosts, TestTutorial, TestUpgradeTakesOver, TestDatabase, TestEverythingComesBackFromNothing,
	TestRoutesOnHosts,
}

func TestMain(m *testing.M) {
	flag.BoolFunc("core", "run only the tests of `make test-hosts-core`", func(string) error {
		var names []string
		for _, test := range coreTests {
			names = append(names, path.Ext(runtime.FuncForPC(reflect.ValueOf(test).Pointer()).Name())[1:])
		}
		return flag.Set("test.run", "^("+strings.Join(names, "|")+")$")
	})
	os.Exit(e2e.Main(m))
}
