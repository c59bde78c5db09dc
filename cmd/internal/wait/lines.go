package wait

import (
	"fmt"
	"io"

	"orch/cmd/internal/term"
)

// Lines returns a function for Config.Show or Config.Refresh that prints what a command waits for, whenever that
// changes. As Refresh, it keeps a short wait silent. describe returns "" if there is nothing to say.
func Lines[T any](out io.Writer, describe func(T) string) func(T) {
	printed := ""
	return func(observed T) {
		if line := describe(observed); line != "" && line != printed {
			fmt.Fprintln(term.To(out), line)
			printed = line
		}
	}
}
