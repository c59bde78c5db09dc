package usage

import (
	"bytes"
	"errors"
	"strconv"

	"golang.org/x/sys/unix"
)

// page is the least that one read returns of a kernel's file unless that ends, so a shorter read needs no second one.
const page = 2048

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
		if cap(text)-len(text) < 4*page {
			text = append(make([]byte, 0, 2*cap(text)+8*page), text...)
		}
		n, err := unix.Read(fd, text[len(text):cap(text)])
		if err != nil {
			return nil, err
		}
		text = text[:len(text)+n]
		if n < page {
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
