package sizelimit

import (
	"bytes"
	"encoding/gob"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
)

// pipes has what ReadFile has read from pipes, by absolute path. A second read would find them empty, or wait forever.
var pipes = struct {
	sync.Mutex
	contents map[string][]byte
}{contents: map[string][]byte{}}

// IsPipe reports whether a file can only be read once, or only by this process: a named pipe, or a descriptor such as
// /dev/stdin and the /dev/fd/63 that a shell passes for <(command).
func IsPipe(path string) bool {
	if path == "/dev/stdin" || strings.HasPrefix(path, "/dev/fd/") || strings.HasPrefix(path, "/proc/self/fd/") {
		return true
	}
	info, err := os.Stat(path)
	return err == nil && info.Mode().Type() == fs.ModeNamedPipe
}

// readPipe is ReadFile for a pipe.
func (l Limit) readPipe(path string) ([]byte, error) {
	abs, err := filepath.Abs(path)
	if err != nil {
		return nil, err
	}
	pipes.Lock()
	defer pipes.Unlock()
	content, isRead := pipes.contents[abs]
	if !isRead {
		if content, err = l.readFile(path); err != nil {
			return nil, err
		}
		pipes.contents[abs] = content
	}
	return l.Read(path, bytes.NewReader(content))
}

// SendPipes writes what this process has read from pipes, for ReceivePipes in a child process.
func SendPipes(w io.Writer) error {
	pipes.Lock()
	defer pipes.Unlock()
	return gob.NewEncoder(w).Encode(pipes.contents)
}

// ReceivePipes makes ReadFile return the contents that SendPipes has written.
func ReceivePipes(r io.Reader) error {
	pipes.Lock()
	defer pipes.Unlock()
	return gob.NewDecoder(r).Decode(&pipes.contents)
}
