package build

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"orch/cmd/internal/term"
	"orch/internal/imagearchive"
)

// The variables that a build's command gets.
const (
	platformVariable = "ORCH_PLATFORM"
	archiveVariable  = "ORCH_IMAGE_ARCHIVE"
)

// stopTimeout is how long an interrupted program may take to end before it is killed.
const stopTimeout = 5 * time.Second

// program returns a command that may clean up when ctx ends.
func program(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env, cmd.WaitDelay = os.Environ(), stopTimeout
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	return cmd
}

// runCommand runs the command of a build in a folder, and returns the archive that it wrote: to the file that
// archiveVariable names, or else to its standard output.
func runCommand(
	ctx context.Context, command []string, dir, platform string, log io.Writer,
) (*imagearchive.Archive, error) {
	spool, err := spoolDir()
	if err != nil {
		return nil, err
	}
	work, err := os.MkdirTemp(spool, "command-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(work)
	stdout, err := os.Create(filepath.Join(work, "stdout"))
	if err != nil {
		return nil, err
	}
	defer stdout.Close()
	file := filepath.Join(work, "image.tar")
	cmd := program(ctx, command[0], command[1:]...)
	cmd.Dir = dir
	cmd.Stdout = stdout
	cmd.Stderr = term.Raw(log)
	cmd.Env = nil // only then does Environ set PWD to the folder
	cmd.Env = append(cmd.Environ(), platformVariable+"="+platform, archiveVariable+"="+file)
	err = cmd.Run()
	// If the command has failed or has written the file, its standard output is probably meant for people.
	if err != nil || exists(file) {
		showText(log, stdout)
	}
	if err != nil {
		return nil, fmt.Errorf("%s failed for %s: %w", command[0], platform, err)
	}
	what := "$" + archiveVariable
	if !exists(file) {
		file, what = stdout.Name(), "its standard output, as it wrote no file "+what
	}
	written, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer written.Close()
	archive, err := imagearchive.Read(written, spool)
	if err != nil {
		return nil, archiveError(fmt.Sprintf("the image of %s from %s", command[0], what), err)
	}
	return archive, nil
}

// showText prints a program's output, unless it is the beginning of an archive.
func showText(log io.Writer, stdout *os.File) {
	head := make([]byte, 512)
	n, _ := stdout.ReadAt(head, 0) // it may be shorter
	if !slices.Contains(head[:n], 0) {
		_, _ = io.Copy(log, io.NewSectionReader(stdout, 0, math.MaxInt64)) // only for people
	}
}

// spoolDir returns the folder for archives. It is in the user's cache, because /tmp is often kept in memory.
func spoolDir() (string, error) {
	dir, err := os.UserCacheDir()
	if err == nil {
		dir, err = filepath.Abs(filepath.Join(dir, "orch", "images"))
	}
	if err == nil {
		err = os.MkdirAll(dir, 0o700)
	}
	if err != nil {
		return "", fmt.Errorf("there is no folder for its archive: %w; %s", err, spoolHint)
	}
	return dir, nil
}

const spoolHint = "orch keeps archives in the user's cache folder, which XDG_CACHE_HOME sets on Linux"

// archiveError returns the error of imagearchive.Read for the archive that what describes.
func archiveError(what string, err error) error {
	if spool := spoolError(err); spool != nil {
		return spool
	}
	return fmt.Errorf("cannot read %s: %w", what, err)
}

// spoolError returns err with the way out if the folder for archives caused it, and otherwise nil.
func spoolError(err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("cannot store its archive: %w; %s", err, spoolHint)
	}
	return nil
}
