package agent

import (
	"errors"
	"path/filepath"

	"orch/agent/backup/freeze"
	"orch/agent/runtime/docker"
	"orch/agent/runtime/process"
)

// newWatchdog returns the watchdog of an agent's frozen tasks. WatchdogMain gets its arguments.
func newWatchdog(cfg Config) *freeze.Watchdog {
	return &freeze.Watchdog{Dir: filepath.Join(cfg.Dir, "frozen"), Args: []string{cfg.Cluster, cfg.Dir}}
}

// WatchdogMain is the main function of child.Watchdog.
func WatchdogMain(args []string) error {
	return freeze.Main(func() ([]freeze.Runtime, error) {
		if len(args) != 2 {
			return nil, errors.New("only the agent starts the watchdog")
		}
		cfg := Config{Cluster: args[0], Dir: args[1]}
		containers, dockerError := docker.New(docker.Config{Cluster: cfg.Cluster})
		processes, err := newProcessRuntime(cfg)
		return []freeze.Runtime{containers, processes}, errors.Join(dockerError, err)
	})
}

func newProcessRuntime(cfg Config) (*process.Runtime, error) {
	return process.New(process.Config{Cluster: cfg.Cluster, Dir: filepath.Join(cfg.Dir, "process"), Logger: cfg.Logger})
}
