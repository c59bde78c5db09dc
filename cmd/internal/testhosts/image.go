package testhosts

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"

	"golang.org/x/sync/errgroup"
)

// Load creates an image on each host that contains a small HTTP server, the
// command testserver. It builds that with `go`, so it works only within this
// module.
func (s *Set) Load(ctx context.Context, image string) error {
	archive, err := Archive(ctx, "orch/cmd/internal/testhosts/testserver", filepath.Join(s.Dir, "testserver"))
	if err != nil {
		return err
	}
	// An import gets an id of its own on each host, which orch would report as different images.
	create := s.Hosts[0].DockerCommand(ctx, "import", "-c", `ENTRYPOINT ["/testserver"]`, "-", image)
	create.Stdin = archive
	if err := run(create); err != nil {
		return err
	}
	saved, err := s.Hosts[0].DockerCommand(ctx, "save", image).Output()
	if err != nil {
		return fmt.Errorf("cannot save image %s: %w", image, err)
	}
	var all errgroup.Group
	for _, h := range s.Hosts[1:] {
		all.Go(func() error {
			cmd := h.DockerCommand(ctx, "load", "--quiet")
			cmd.Stdin = bytes.NewReader(saved)
			return run(cmd)
		})
	}
	return all.Wait()
}

// Archive builds a package of this module as a static program at a path. It returns a tar archive for `docker import`
// that has this program, under the same name, and /tmp.
func Archive(ctx context.Context, pkg, program string) (io.Reader, error) {
	content, err := buildOnce(ctx, pkg, program)
	if err != nil {
		return nil, err
	}
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	err = errors.Join(
		w.WriteHeader(&tar.Header{Name: "tmp/", Typeflag: tar.TypeDir, Mode: 0o1777}),
		w.WriteHeader(&tar.Header{Name: filepath.Base(program), Mode: 0o755, Size: int64(len(content))}))
	_, writeErr := w.Write(content)
	return &archive, errors.Join(err, writeErr, w.Close())
}

// built has the programs that this process has built, by package. Otherwise each set would link its own.
var built = struct {
	sync.Mutex
	programs map[string][]byte
}{programs: map[string][]byte{}}

// buildOnce puts the program of a package at a path, and returns its content.
func buildOnce(ctx context.Context, pkg, program string) ([]byte, error) {
	built.Lock()
	defer built.Unlock()
	if content, exists := built.programs[pkg]; exists {
		syscall.ForkLock.RLock() // a child of another test would keep the file open, and it couldn't be run
		defer syscall.ForkLock.RUnlock()
		return content, os.WriteFile(program, content, 0o755)
	}
	build := exec.CommandContext(ctx, "go", "build", "-trimpath", "-ldflags", "-s -w", "-o", program, pkg)
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if err := run(build); err != nil {
		return nil, err
	}
	content, err := os.ReadFile(program)
	if err != nil {
		return nil, err
	}
	built.programs[pkg] = content
	return content, nil
}
