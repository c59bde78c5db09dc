package task

import (
	"errors"
	"io"
	"time"

	"orch/engine/api"
)

// Command is a program that an operator runs inside a task.
type Command struct {
	Argv    []string
	User    string   // user[:group]; empty: the task's
	Workdir string   // empty: the task's
	Env     []string // NAME=VALUE, besides the task's
	// SkipEntrypoint makes Argv the whole command line of a console, instead of the arguments of its entrypoint.
	SkipEntrypoint bool
	// Stdin is the standard input, or nil. It is closed when the command has ended.
	Stdin  io.ReadCloser
	Stdout io.Writer
	Stderr io.Writer // nil with a terminal, whose output is Stdout
	// Whole makes it an error unless Stdout has got all that the command wrote, as for a dump. Such a command has
	// neither input nor a terminal, and a container needs sh for it.
	Whole bool
	// Limit, if set, is how long the command may run in a container, without the time that Docker takes to start it.
	// The error is then context.DeadlineExceeded.
	Limit time.Duration

	Terminal *Size         // initial size; nil: no terminal
	Sizes    <-chan Size   // later sizes
	Signals  <-chan Signal // for the command

	// Copy, if set, is a step of `orch cp` that the runtime carries out itself. Argv only runs where it can't.
	Copy *api.TunnelCopy
}

// NotFound is the exit code, besides an error, of a command whose program does not exist. Shells use it, too.
const NotFound = 127

// ErrEnded is the error of a command whose task ended first.
var ErrEnded = errors.New("the task ended")

// ErrCutShort is the error of a command whose output may be incomplete.
var ErrCutShort = errors.New("its output was cut short")

// ErrPaused is the error for freezing a task that something else has frozen.
var ErrPaused = errors.New("something other than orch has paused it")

// Size is the size of a terminal in characters.
type Size struct{ Columns, Rows uint16 }

// Signal is the number of a signal.
type Signal int

// DefaultSize is the size of a terminal that nobody has chosen.
var DefaultSize = Size{Columns: 80, Rows: 24}

// OrDefault returns s, or DefaultSize if a dimension is missing: programs divide by them.
func (s Size) OrDefault() Size {
	if s.Columns == 0 || s.Rows == 0 {
		return DefaultSize
	}
	return s
}

// Shell returns the command line of the best shell that a task has. It only needs sh.
func Shell() []string {
	return []string{"sh", "-c", "for s in bash ash; do command -v $s >/dev/null 2>&1 && exec $s; done; exec sh"}
}
