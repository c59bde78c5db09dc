package sshexec

import (
	"bytes"
	"fmt"
	"io"
	"strings"
)

// Mark is the line that a Shell's scripts print first, on both streams. It sets their output apart from whatever the
// login shell's start-up files and sudo print.
const Mark = "--orch-begin--"

// inAnyShell returns a command that runs a POSIX script. Login shells such as fish and tcsh agree with sh about single
// quotes only if these hold no quote, backslash, exclamation mark or line break, so the script has escapes for those.
func inAnyShell(script string) string {
	var escaped strings.Builder
	for _, b := range []byte(script) {
		if b < ' ' || b > '~' || strings.IndexByte(`'\!`, b) >= 0 {
			fmt.Fprintf(&escaped, `\0%03o`, b)
		} else {
			escaped.WriteByte(b)
		}
	}
	return `sh -c 'eval "$(printf %b "$1")"' orch '` + escaped.String() + `'`
}

// bannerTail is how many bytes of the output before the Mark are kept, to explain a script that never starts.
const bannerTail = 4 << 10

// afterMark is a writer that passes on what follows the Mark.
type afterMark struct {
	to     io.Writer
	before []byte
	isPast bool
}

func (w *afterMark) Write(p []byte) (int, error) {
	if w.isPast {
		return w.to.Write(p)
	}
	// The Mark may be split between two writes, so the search includes the end of the earlier ones.
	before, rest, found := bytes.Cut(append(w.before, p...), []byte(Mark+"\n"))
	w.before = before[max(0, len(before)-bannerTail):]
	w.isPast = found
	if len(rest) == 0 {
		return len(p), nil
	}
	_, err := w.to.Write(rest)
	return len(p), err
}
