package e2e

import (
	"bytes"
	"debug/elf"
	"debug/gosym"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/internal/testneed"
)

// All hosts of a test share this machine's clock: Linux has no namespace for it, and Go reads it without the C library.
// So tests change the constant that time.Now adds to the seconds (unixToInternal - minWall in Go's src/time/time.go).
// The monotonic clock is unaffected, as it is by a real jump.
const wallOffset = 2682288000

// Clock shifts the clock of the program under test.
type Clock struct {
	t                *testing.T
	program          []byte
	inFile, inMemory int64 // where the constant is
}

// NewClock skips the test except on amd64.
func NewClock(t *testing.T) Clock {
	t.Helper()
	testneed.Machine(t, "an amd64 processor, to shift a program's clock", runtime.GOARCH == "amd64")
	program, err := os.ReadFile(Orch())
	Must(t, err)
	file, err := elf.NewFile(bytes.NewReader(program))
	Must(t, err)
	text := file.Section(".text")
	lines, err := file.Section(".gopclntab").Data()
	Must(t, err)
	table, err := gosym.NewTable(nil, gosym.NewLineTable(lines, text.Addr))
	Must(t, err)
	now := table.LookupFunc("time.Now")
	require.NotNil(t, now)
	start := now.Entry - text.Addr + text.Offset
	code := program[start : start+now.End-now.Entry]
	require.Equal(t, 1, bytes.Count(code, offsetBytes(0)), "this version of Go compiles time.Now differently")
	at := int64(bytes.Index(code, offsetBytes(0)))
	return Clock{t, program, int64(start) + at, int64(now.Entry) + at}
}

func offsetBytes(ahead time.Duration) []byte {
	return binary.LittleEndian.AppendUint32(nil, uint32(wallOffset+ahead/time.Second))
}

// Program returns the path of a copy of orch whose clock is ahead, or behind if that is negative.
func (c Clock) Program(ahead time.Duration) string {
	c.t.Helper()
	copy(c.program[c.inFile:], offsetBytes(ahead))
	path := filepath.Join(c.t.TempDir(), "orch")
	syscall.ForkLock.RLock() // a child of another test would keep the file open, and it couldn't be run
	defer syscall.ForkLock.RUnlock()
	Must(c.t, os.WriteFile(path, c.program, 0o700))
	return path
}

// Jump sets how far the clock of a running orch is ahead. The test must have started that process.
func (c Clock) Jump(pid int, ahead time.Duration) {
	c.t.Helper()
	memory, err := os.OpenFile(fmt.Sprintf("/proc/%d/mem", pid), os.O_WRONLY, 0)
	if err == nil {
		defer memory.Close()
		_, err = memory.WriteAt(offsetBytes(ahead), c.inMemory)
	}
	require.NotErrorIs(c.t, err, os.ErrNotExist)
	testneed.Machine(c.t, fmt.Sprint("the right to change the code of a child process: ", err), err == nil)
}
