package docker_test

import (
	"os"
	"testing"

	"orch/agent/backup/freeze"
	"orch/agent/runtime/docker"
	"orch/agent/runtime/runtimetest"
)

func TestMain(m *testing.M) {
	runtimetest.Main(func(args []string) (freeze.Runtime, error) {
		return docker.New(docker.Config{Cluster: args[0], SecretsDir: args[1]})
	})
	os.Exit(m.Run())
}
