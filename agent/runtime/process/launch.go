package process

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"orch/internal/atomicfile"
)

// launch is the input of a shim.
type launch struct {
	TaskID, Version string
	Argv, Env       []string
	MarkSuffix      string // see markVariable; empty unless the service sets ORCH_TASK itself
	SecretEnv       string // path of a file in memory with more of Env, in JSON; empty: none
	SecretArgv      string // path of a file in memory with Argv, in JSON; empty: Argv has no secrets
	Dir             string // working folder
	UID, GID        int
	Groups          []uint32
	SwitchUser      bool // UID and GID differ from the agent's
	Mounts          []bind
	Passage         *passage   // nil: the user reaches the task's folders without one
	Isolation       *isolation // nil: it is no scratch task
	Links           []string   // symlinks that were created in the working folder
	Cgroup          limits
	StopSignal      int
	Grace           time.Duration
	Stdin           bool // standard input is a named pipe instead of /dev/null
}

// markVariable returns the name of the variable that identifies the task's processes.
func (l *launch) markVariable() string { return "ORCH_TASK" + l.MarkSuffix }

// chooseMarkVariable picks a name that the service's env doesn't have. All replicas share the service's value, so with
// that as their mark, one would kill the processes of the others.
func (l *launch) chooseMarkVariable(env map[string]string) {
	for {
		if _, isTaken := env[l.markVariable()]; !isTaken {
			return
		}
		l.MarkSuffix += "_"
	}
}

// hasNamespace reports whether the task runs in a mount namespace of its own.
func (l *launch) hasNamespace() bool {
	return len(l.Mounts) > 0 || l.Passage != nil || l.Isolation != nil
}

// needsUserNamespace reports whether the task is to be isolated by an agent that isn't root.
func (l *launch) needsUserNamespace() bool { return l.Isolation != nil && os.Geteuid() != 0 }

// addSecrets adds the variables and arguments that contain secrets to l. l must not be saved after that.
func (l *launch) addSecrets() error {
	env, err := readSecrets(l.SecretEnv, "environment")
	if err != nil {
		return err
	}
	argv, err := readSecrets(l.SecretArgv, "command")
	l.Env = append(l.Env, env...)
	l.Argv = append(l.Argv, argv...)
	return err
}

// readSecrets returns the list in a file in memory, or nil if there is no path.
func readSecrets(path, what string) (list []string, err error) {
	if path == "" {
		return nil, nil
	}
	text, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("the secrets of its %s were in memory and are lost: the host has restarted", what)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the secrets of its %s: %w", what, err)
	}
	if err := json.Unmarshal(text, &list); err != nil {
		return nil, fmt.Errorf("the secrets of its %s are corrupt", what) // err might contain a part of them
	}
	return list, nil
}

// state identifies the processes of a task.
type state struct {
	Shim, Child process
	StartedAt   time.Time
}

// ending is the result of an ended task.
type ending struct {
	Code  int // -1: unknown
	Error string
	At    time.Time

	OutlastedGrace bool // as in task.Observed
}

const (
	launchFile = "launch.json"
	stateFile  = "state.json"
	exitFile   = "exit.json"
)

// save writes v as JSON to a file, atomically.
func save(dir, name string, v any) error {
	return atomicfile.Write(filepath.Join(dir, name), 0o600, func(w io.Writer) error {
		return json.NewEncoder(w).Encode(v)
	})
}

// load reads a file that save wrote. If it doesn't exist, the error is
// os.ErrNotExist.
func load(dir, name string, v any) error {
	text, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		return err
	}
	return json.Unmarshal(text, v)
}
