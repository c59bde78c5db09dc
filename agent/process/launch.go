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
	SecretEnv       string // path of a file in memory with more of Env, in JSON; empty: none
	Dir             string // working folder
	UID, GID        int
	Groups          []uint32
	SwitchUser      bool // UID and GID differ from the agent's
	Mounts          []bind
	Passage         *passage // nil: the user reaches the task's folders without one
	Links           []string // symlinks that were created in the working folder
	Cgroup          limits
	StopSignal      int
	Grace           time.Duration
	Stdin           bool // standard input is a named pipe instead of /dev/null
}

// hasNamespace reports whether the task runs in a mount namespace of its own.
func (l *launch) hasNamespace() bool { return len(l.Mounts) > 0 || l.Passage != nil }

// addSecretEnv adds the variables that contain secrets to l.Env. l must not be saved after that.
func (l *launch) addSecretEnv() error {
	if l.SecretEnv == "" {
		return nil
	}
	text, err := os.ReadFile(l.SecretEnv)
	if errors.Is(err, os.ErrNotExist) {
		return errors.New("the secrets of its environment were in memory and are lost: the host has restarted")
	}
	if err != nil {
		return fmt.Errorf("cannot read the secrets of its environment: %w", err)
	}
	var env []string
	if err := json.Unmarshal(text, &env); err != nil {
		return errors.New("the secrets of its environment are corrupt") // err might contain a part of them
	}
	l.Env = append(l.Env, env...)
	return nil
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
