package restic

import (
	"errors"
	"slices"
	"strings"
)

// ErrReadOnly is the error of a call that would write to a Repository that is ReadOnly.
var ErrReadOnly = errors.New("a rehearsal writes to no backup target")

// readingCommands are those that write nothing but their lock.
var readingCommands = []string{"cat", "check", "dump", "list", "ls", "restore", "snapshots", "stats"}

// onlyReading returns the arguments with which a call writes nothing. Any command that it doesn't know is refused.
func onlyReading(args []string) ([]string, error) {
	i := slices.IndexFunc(args, func(arg string) bool { return !strings.HasPrefix(arg, "-") })
	if i < 0 || !slices.Contains(readingCommands, args[i]) {
		return nil, ErrReadOnly
	}
	return append([]string{"--no-lock"}, args...), nil
}
