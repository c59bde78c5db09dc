package build

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"time"

	"orch/cmd/internal/term"
	"orch/internal/imagearchive"
	"orch/internal/shellwords"
	"orch/internal/sizelimit"
)

// docker runs the program of that name, so that the operator's contexts, logins and plugins apply.
type docker struct {
	host          string // as in DOCKER_HOST; empty: the operator's current Docker
	log           io.Writer
	needsBuildKit bool
	variables     map[string]string // for the secrets of a build, in addition to the shell's
}

// untagTimeout is how long Docker may take to remove a temporary tag, also after an interrupt.
const untagTimeout = 10 * time.Second

func (d docker) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := program(ctx, "docker", args...)
	for name, value := range d.variables {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	if d.host != "" { // each of the other two would win over the host
		cmd.Env = append(cmd.Env, "DOCKER_HOST="+d.host, "DOCKER_CONTEXT=", "BUILDX_BUILDER=")
	}
	if d.needsBuildKit {
		cmd.Env = append(cmd.Env, "DOCKER_BUILDKIT=1")
	}
	return cmd
}

var errTimeout = errors.New("timed out")

// output returns what a command prints. Its error is Docker's message.
func (d docker) output(ctx context.Context, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	out, problems, err := sizelimit.Text.Output(d.command(ctx, args...))
	problems = bytes.TrimSpace(problems)
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = fmt.Errorf("`docker %s` %w", strings.Join(args, " "), errTimeout)
	} else if err != nil && len(problems) > 0 {
		err = errors.New(string(problems))
	}
	return string(bytes.TrimSpace(out)), err
}

// check returns an error with the way out unless the program is installed and its daemon answers.
func (d docker) check(ctx context.Context) error {
	_, err := d.output(ctx, "version")
	switch {
	case err == nil:
		return nil
	case errors.Is(err, exec.ErrNotFound):
		return errors.New("the program docker is not installed on this machine: install Docker, " +
			"or use another tool with build(command = [...])")
	case d.host != "":
		return fmt.Errorf("the builder does not answer: %w\nCheck it with `docker --host %s version`",
			err, shellwords.Quote(d.host))
	}
	return fmt.Errorf("cannot reach Docker: %w\nStart Docker and check that `docker version` works for this user, "+
		"or set DOCKER_HOST=ssh://HOST to use another machine's", err)
}

// imageID returns Docker's id of an image.
func (d docker) imageID(ctx context.Context, name string) (string, error) {
	id, err := d.output(ctx, "image", "inspect", "--format", "{{.Id}}", "--", name)
	if errors.Is(err, errTimeout) {
		return "", fmt.Errorf("%w: check that Docker is working", err)
	} else if err != nil {
		if err := d.check(ctx); err != nil {
			return "", err
		}
		return "", fmt.Errorf("%w\nBuild or pull %s first; `docker image ls` lists what Docker has", err, name)
	}
	if !strings.Contains(id, ":") { // Podman
		id = "sha256:" + id
	}
	return id, imagearchive.CheckID(id)
}

// inspect describes the named images, and skips any that Docker lacks.
func (d docker) inspect(ctx context.Context, names ...string) (images []*localImage, err error) {
	text, err := d.output(ctx, append([]string{"image", "inspect", "--"}, names...)...)
	if text == "" {
		return nil, err
	}
	err = json.Unmarshal([]byte(text), &images)
	return images, err
}

// build builds an image and returns Docker's id for it. The image stays in Docker at least until release is called.
//
// A temporary tag identifies the image, because concurrent builds share the other one. --iidfile can't: with the
// containerd store, many versions of buildx write a digest that Docker doesn't know (docker/buildx, pull request 3952).
func (d docker) build(ctx context.Context, args []string, platform string) (id string, release func(), err error) {
	temporary := temporaryTag + strings.ToLower(rand.Text())
	err = watch(ctx, "`docker build`", buildTimeout, d.check, func(ctx context.Context) error {
		cmd := d.command(ctx, slices.Insert(args, 1, "--tag="+temporary)...)
		cmd.Stdout, cmd.Stderr = term.Raw(d.log), term.Raw(d.log)
		err := cmd.Run()
		if err == nil {
			return nil
		}
		err = fmt.Errorf("`docker build` failed for %s (%w); its error is above", platform, err)
		if arch := architecture(platform); d.host == "" && arch != runtime.GOARCH {
			err = fmt.Errorf("%w\nIf this machine can't build for %s, pass --builder %[2]s=ssh://HOST", err, arch)
		}
		return err
	})
	if err != nil {
		return "", nil, err
	}
	release = func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), untagTimeout)
		defer cancel()
		if _, err := d.output(ctx, "image", "rm", "--no-prune", temporary); err != nil {
			fmt.Fprintf(d.log, "Cannot remove the temporary tag %s: %v\n", temporary, err)
		}
	}
	if id, err = d.imageID(ctx, temporary); err != nil {
		release()
		return "", nil, err
	}
	return id, release, nil
}

// save returns the archive of an image.
func (d docker) save(ctx context.Context, id string) (archive *imagearchive.Archive, err error) {
	err = watch(ctx, "`docker save`", saveTimeout, d.check, func(ctx context.Context) (err error) {
		archive, err = d.readArchive(ctx, id)
		return err
	})
	return archive, err
}

func (d docker) readArchive(ctx context.Context, id string) (*imagearchive.Archive, error) {
	dir, err := spoolDir()
	if err != nil {
		return nil, err
	}
	cmd := d.command(ctx, "save", id)
	cmd.Stderr = term.Raw(d.log)
	out, err := cmd.StdoutPipe() // a file would be faster, but Docker's snap package may not be allowed to write to it
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = out.Close() }) // a child of Docker may hold the pipe open
	defer stop()
	archive, readErr := imagearchive.Read(out, dir)
	_ = out.Close() // ends Docker with SIGPIPE if the archive wasn't read to its end
	switch err := cmd.Wait(); {
	case readErr != nil && cmd.ProcessState.ExitCode() <= 0:
		// Docker has succeeded, or a signal such as that SIGPIPE has ended it (-1). So the reader knows the cause.
		return nil, archiveError("the output of `docker save`", readErr)
	case err != nil:
		if archive != nil {
			_ = archive.Close() // it was never read
		}
		return nil, errors.Join(fmt.Errorf("`docker save` failed (%w); its error is above", err), spoolError(readErr))
	}
	return archive, nil
}
