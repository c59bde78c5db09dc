package agent

import (
	"errors"
	"os"
	"path/filepath"

	"orch/agent/backup/freeze"
	"orch/agent/runtime/docker"
	"orch/agent/runtime/process"
)

// newWatchdog returns the watchdog of an agent's frozen tasks. WatchdogMain gets its arguments.
func newWatchdog(cfg Config) *freeze.Watchdog {
	return &freeze.Watchdog{Dir: filepath.Join(cfg.Dir, "frozen"), Args: []string{cfg.Cluster, cfg.Dir}}
}

// IsWatchdog reports whether args (os.Args) are those of a watchdog.
func IsWatchdog(args []string) bool { return freeze.Is(args) }

// WatchdogMain runs a watchdog and does not return. A program that runs an Agent must call it first in main if
// IsWatchdog returns true.
func WatchdogMain() {
	freeze.Main(func() ([]freeze.Runtime, error) {
		if len(os.Args) != 4 {
			return nil, errors.New("only the agent starts the watchdog")
		}
		cfg := Config{Cluster: os.Args[2], Dir: os.Args[3]}
		containers, dockerError := docker.New(docker.Config{Cluster: cfg.Cluster})
		processes, err := newProcessRuntime(cfg)
		return []freeze.Runtime{containers, processes}, errors.Join(dockerError, err)
	})
}

func newProcessRuntime(cfg Config) (*process.Runtime, error) {
	return process.New(process.Config{Cluster: cfg.Cluster, Dir: filepath.Join(cfg.Dir, "process"), Logger: cfg.Logger})
}
