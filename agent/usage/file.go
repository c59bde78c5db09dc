package usage

import (
	"bytes"
	"errors"
	"strconv"

	"golang.org/x/sys/unix"
)

// The kernel fills a read of its files with whole lines, up to a page of 4 KiB. So a read of less than fullRead bytes
// has reached the end, which saves the system call that would confirm it.
const fullRead = 2048

// bufferSize is the size of a buffer for readFile that seldom has to grow.
const bufferSize = 16 << 10

// readFile returns a file of the kernel, in buf if that is large enough. It takes a third of the time of os.ReadFile:
// for 1,000 tasks, 6,000 files are read.
func readFile(path string, buf []byte) ([]byte, error) {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer unix.Close(fd)
	text := buf[:0]
	for {
		if cap(text)-len(text) < bufferSize/2 {
			text = append(make([]byte, 0, 2*cap(text)+bufferSize), text...)
		}
		n, err := unix.Read(fd, text[len(text):cap(text)])
		if err != nil {
			return nil, err
		}
		text = text[:len(text)+n]
		if n < fullRead {
			return text, nil
		}
	}
}

var errMissing = errors.New("there is no such line")

// field returns the number in the line that starts with name.
func field(text []byte, name string) (uint64, error) {
	for line := range bytes.Lines(text) {
		if rest, ok := bytes.CutPrefix(line, []byte(name)); ok && len(rest) > 0 && rest[0] == ' ' {
			return number(rest)
		}
	}
	return 0, errMissing
}

func number(text []byte) (uint64, error) {
	return strconv.ParseUint(string(bytes.TrimSpace(text)), 10, 64)
}
