// Package sizelimit reads what users supply, from files, pipes and programs, without ever holding more than a limit. A
// regular file that is too large is refused before it is read, and an endless input as soon as it passes the limit.
package sizelimit

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"orch/internal/bytesize"
	"orch/internal/textfile"
)

// Limit is the maximum size of a kind of input.
type Limit struct {
	Max  int64  // bytes
	Hint string // what to do about a larger input
}

// MaxText is the maximum size in bytes of an input that has no limit of its own, such as a file of settings.
const MaxText = 16 << 20

// Text is the limit for settings, keys and source files.
var Text = Limit{Max: MaxText, Hint: "check that it is the right input"}

// Error says that an input exceeds its limit.
type Error struct {
	Limit
	Name string // of the input
	Size int64  // bytes; 0: unknown, as the input was not read to its end
}

func (e *Error) Error() string {
	if e.Size == 0 {
		return fmt.Sprintf("%s is larger than the limit of %s: %s", e.Name, bytesize.Format(e.Max), e.Hint)
	}
	return fmt.Sprintf("%s has %s: %s", e.Name, Excess(e.Size, e.Max), e.Hint)
}

// Reader returns a reader that fails with an *Error once r exceeds the limit. name is what the error calls r.
func (l Limit) Reader(name string, r io.Reader) io.Reader {
	out := &reader{r: r, left: l.Max, excess: &Error{Limit: l, Name: name}}
	if f, ok := r.(*os.File); ok {
		info, err := f.Stat()
		at, _ := f.Seek(0, io.SeekCurrent) // only regular files count, and they can seek
		if err == nil && info.Mode().IsRegular() && info.Size()-at > l.Max {
			out.left, out.excess.Size = -1, info.Size()-at
		}
	}
	return out
}

type reader struct {
	r      io.Reader
	left   int64 // negative once the limit is exceeded
	excess *Error
}

// Read implements io.Reader.
func (r *reader) Read(b []byte) (int, error) {
	if r.left < 0 {
		return 0, r.excess
	}
	n, err := r.r.Read(b[:min(int64(len(b)), r.left+1)])
	if r.left -= int64(n); r.left < 0 {
		return n - 1, r.excess
	}
	return n, err
}

// Read returns all of r, or nothing and an error. name is what an *Error calls r.
func (l Limit) Read(name string, r io.Reader) ([]byte, error) {
	b, err := io.ReadAll(l.Reader(name, r))
	if err != nil {
		return nil, err
	}
	return b, nil
}

// ReadFile is like os.ReadFile, and returns an *Error for a file that exceeds the limit. For a pipe, each call
// returns what the first has read.
func (l Limit) ReadFile(path string) ([]byte, error) {
	if IsPipe(path) {
		return l.readPipe(path)
	}
	return l.readFile(path)
}

func (l Limit) readFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return l.Read(path, f)
}

// ReadText is like ReadFile for a file that orch parses. It returns the result of textfile.Lenient.
func (l Limit) ReadText(path string) ([]byte, error) {
	b, err := l.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if b, err = textfile.Lenient(b); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return b, nil
}

// stderrTail is how many bytes Output keeps of the end of a program's standard error.
const stderrTail = 16 << 10

// pipeTimeout is how long Output still reads after a program has ended. A process that it has left behind, such as a
// key agent, may keep its pipes open for good.
const pipeTimeout = 5 * time.Second

// Output runs cmd and returns its standard output, and the end of its standard error. If the output exceeds the limit,
// the program is killed and the error is an *Error.
func (l Limit) Output(cmd *exec.Cmd) (stdout, stderr []byte, err error) {
	cmd.WaitDelay = cmp.Or(cmd.WaitDelay, pipeTimeout)
	var out bytes.Buffer
	var excess error
	cmd.Stdout = writerFunc(func(b []byte) (int, error) {
		if int64(out.Len()+len(b)) > l.Max {
			excess = &Error{Limit: l, Name: "its output"}
			_ = cmd.Process.Kill() // it may have exited already
			return 0, excess
		}
		return out.Write(b)
	})
	cmd.Stderr = writerFunc(func(b []byte) (int, error) {
		stderr = append(stderr, b...)
		stderr = stderr[max(0, len(stderr)-stderrTail):]
		return len(b), nil
	})
	if err = cmd.Run(); excess != nil {
		return nil, nil, excess
	}
	if errors.Is(err, exec.ErrWaitDelay) {
		err = nil // the program itself has succeeded
	}
	return out.Bytes(), stderr, err
}

type writerFunc func([]byte) (int, error)

// Write implements io.Writer.
func (f writerFunc) Write(b []byte) (int, error) { return f(b) }
