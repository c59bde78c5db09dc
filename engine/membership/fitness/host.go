// Package fitness checks whether an engine can do its work: whether its host lets it open files, start
// processes and write its data directory, and whether its clock agrees with the other engines' clocks. An
// unfit engine shouldn't lead while another one is fit. All functions may be called concurrently.
package fitness

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"orch/internal/diskspace"
)

const (
	// spareFiles is the number of files that an engine must be able to open: an evaluation needs nine,
	// a client two.
	spareFiles = 16
	// spareDisk is the space that the raft log and a small snapshot need, in bytes.
	spareDisk = 8 << 20
)

// Host returns an error if the host keeps an engine with its data in dir from working. It writes
// nothing.
func Host(dir string) error {
	if err := checkFiles(); err != nil {
		return err
	}
	return checkDisk(dir)
}

// IsHostError reports whether the cause of an error is a lack of file descriptors, processes,
// memory or disk space.
func IsHostError(err error) bool {
	var no unix.Errno
	return errors.As(err, &no) &&
		slices.Contains([]unix.Errno{unix.EMFILE, unix.ENFILE, unix.EAGAIN, unix.ENOMEM, unix.ENOSPC, unix.EROFS}, no)
}

// checkFiles checks that spareFiles more files can be opened, by the limits of the process and of the
// system.
func checkFiles() (err error) {
	for range spareFiles {
		fd, openErr := unix.Open(os.DevNull, unix.O_CLOEXEC, 0) // os.Open makes five more system calls
		if errors.Is(openErr, unix.EMFILE) || errors.Is(openErr, unix.ENFILE) {
			return fmt.Errorf("it has no file descriptors left (%w): raise LimitNOFILE of its unit, or `ulimit -n`",
				openErr)
		}
		if openErr != nil {
			return fmt.Errorf("it cannot open %s: %w", os.DevNull, openErr)
		}
		defer unix.Close(fd) // all of them must be open at once
	}
	return nil
}

func checkDisk(dir string) error {
	d, err := diskspace.Of(dir)
	if err != nil {
		return fmt.Errorf("it cannot read its data folder: %w", errors.Unwrap(err))
	}
	free := d.Free
	if os.Geteuid() == 0 {
		free = d.Size - d.Used // root may also use the file system's reserved blocks
	}
	switch err := unix.Access(dir, unix.W_OK); {
	case err != nil:
		return fmt.Errorf("it cannot write its data folder %s: %w", dir, err)
	case free < spareDisk:
		return fmt.Errorf("the disk of %s is full: %d MiB are free", dir, free>>20)
	}
	return nil
}
