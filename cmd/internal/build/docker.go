package build

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"time"

	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/imagearchive"
	"orch/internal/sizelimit"
)

// docker runs the program of that name, so that the operator's contexts, logins and plugins apply.
type docker struct {
	host string // as in DOCKER_HOST; empty: the operator's current Docker
	log  io.Writer
}

// repository holds the tags of builds in the Docker that made them.
const repository = "localhost/orch/build"

// untagTimeout is how long Docker may take to remove a temporary tag, also after an interrupt.
const untagTimeout = 10 * time.Second

func (d docker) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := program(ctx, "docker", args...)
	if d.host != "" { // each of the other two would win over the host
		cmd.Env = append(cmd.Env, "DOCKER_HOST="+d.host, "DOCKER_CONTEXT=", "BUILDX_BUILDER=")
	}
	return cmd
}

// output returns what a command prints. Its error is Docker's message.
func output(cmd *exec.Cmd) (string, error) {
	out, problems, err := sizelimit.Text.Output(cmd)
	if problems = bytes.TrimSpace(problems); err != nil && len(problems) > 0 {
		err = errors.New(string(problems))
	}
	return string(bytes.TrimSpace(out)), err
}

// check returns an error with the way out unless the program is installed and its daemon answers.
func (d docker) check(ctx context.Context) error {
	_, err := output(d.command(ctx, "version"))
	switch {
	case err == nil:
		return nil
	case errors.Is(err, exec.ErrNotFound):
		return errors.New("the program docker is not installed on this machine: install Docker, " +
			"or use another tool with build(command = [...])")
	case d.host != "":
		return fmt.Errorf("the builder does not answer: %w\nCheck it with `docker --host %s version`", err, d.host)
	}
	return fmt.Errorf("cannot reach Docker: %w\nStart Docker and check that `docker version` works for this user, "+
		"or set DOCKER_HOST=ssh://HOST to use another machine's", err)
}

// imageID returns Docker's id of an image.
func (d docker) imageID(ctx context.Context, name string) (string, error) {
	id, err := output(d.command(ctx, "image", "inspect", "--format", "{{.Id}}", "--", name))
	if err != nil {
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

// cacheTag returns the tag of the latest image of a build. It keeps the legacy builder's cache from being pruned, while
// earlier images become dangling ones, as they do with `docker build --tag`.
func cacheTag(stack string, b *api.BuildSpec, platform string) string {
	key := spec.BuildKey(&api.BuildSpec{Context: b.Context, Dockerfile: b.Dockerfile, Target: b.Target})
	return fmt.Sprintf("%s:%s-%s-%s", repository, stack, key, architecture(platform))
}

// build builds an image and returns Docker's id for it. The image stays in Docker at least until release is called.
//
// A temporary tag identifies the image, because concurrent builds share the other one. --iidfile can't: with the
// containerd store, many versions of buildx write a digest that Docker doesn't know (docker/buildx, pull request 3952).
func (d docker) build(
	ctx context.Context, in *inputs, platform, tag string, noCache bool,
) (id string, release func(), err error) {
	if err := errors.Join(checkSecrets(in), d.check(ctx)); err != nil {
		return "", nil, err
	}
	var env []string
	if len(in.spec.Secrets) > 0 { // only BuildKit has them, which isn't the default before Docker 23
		env = []string{"DOCKER_BUILDKIT=1"}
	}
	cmd := d.command(ctx, "build", "--help")
	cmd.Env = append(cmd.Env, env...)
	help, err := output(cmd)
	if err != nil && len(env) > 0 {
		return "", nil, fmt.Errorf("its secrets need BuildKit: %w", err)
	} else if err != nil {
		return "", nil, err
	}
	temporary := repository + ":tmp-" + strings.ToLower(rand.Text())
	cmd = d.command(ctx, buildArgs(in, platform, []string{tag, temporary}, noCache, help)...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(cmd.Env, env...), term.Raw(d.log), term.Raw(d.log)
	if err := cmd.Run(); err != nil {
		err = fmt.Errorf("`docker build` failed for %s (%w); its error is above", platform, err)
		if arch := architecture(platform); d.host == "" && arch != runtime.GOARCH {
			err = fmt.Errorf("%w\nIf this machine can't build for %s, pass --builder %[2]s=ssh://HOST", err, arch)
		}
		return "", nil, err
	}
	release = func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), untagTimeout)
		defer cancel()
		if _, err := output(d.command(ctx, "image", "rm", "--no-prune", temporary)); err != nil {
			fmt.Fprintf(d.log, "Cannot remove the temporary tag %s: %v\n", temporary, err)
		}
	}
	if id, err = d.imageID(ctx, temporary); err != nil {
		release()
		return "", nil, err
	}
	return id, release, nil
}

// buildArgs returns the arguments of docker for a build. help is the output of `docker build --help`, which shows
// whether that is the legacy builder or buildx: each rejects some flags of the other.
func buildArgs(in *inputs, platform string, tags []string, noCache bool, help string) []string {
	args := []string{"build", "--platform=" + platform, "--file=" + in.dockerfile}
	for _, optional := range []string{
		"--force-rm",         // the legacy builder keeps the container of a step that fails
		"--load",             // buildx's docker-container driver leaves the image in its cache
		"--provenance=false", // attestations have times, which give an unchanged image a new id in Docker
	} {
		if flag, _, _ := strings.Cut(optional, "="); slices.Contains(strings.Fields(help), flag) {
			args = append(args, optional)
		}
	}
	for _, tag := range tags {
		args = append(args, "--tag="+tag)
	}
	if noCache {
		args = append(args, "--no-cache")
	}
	if in.spec.Target != "" {
		args = append(args, "--target="+in.spec.Target)
	}
	for _, name := range slices.Sorted(maps.Keys(in.spec.Args)) {
		args = append(args, "--build-arg="+name+"="+in.spec.Args[name])
	}
	for _, secret := range in.spec.Secrets {
		from := "env=" + secret.Env
		if secret.File != "" {
			from = "src=" + resolve(in.dir, secret.File)
		}
		var record strings.Builder
		_ = csv.NewWriter(&record).WriteAll([][]string{{"id=" + secret.Id, from}}) // a Builder never fails
		args = append(args, "--secret="+strings.TrimSuffix(record.String(), "\n"))
	}
	return append(args, in.context)
}

// checkSecrets returns an error if a secret has no value on this machine. BuildKit would mount an empty file for a
// variable that isn't set.
func checkSecrets(in *inputs) error {
	for _, secret := range in.spec.Secrets {
		if secret.File != "" {
			if _, err := os.Stat(resolve(in.dir, secret.File)); err != nil {
				return fmt.Errorf("cannot read its secret %s: %w", secret.Id, err)
			}
		} else if os.Getenv(secret.Env) == "" {
			return fmt.Errorf("its secret %s has no value: set the variable %s", secret.Id, secret.Env)
		}
	}
	return nil
}

// save returns the archive of an image.
func (d docker) save(ctx context.Context, id string) (*imagearchive.Archive, error) {
	dir, err := spoolDir()
	if err != nil {
		return nil, err
	}
	cmd := d.command(ctx, "save", id)
	cmd.Stderr = term.Raw(d.log)
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return nil, err
	}
	archive, readErr := imagearchive.Read(out, dir)
	_ = out.Close() // ends Docker with SIGPIPE if the archive wasn't read to its end
	switch err := cmd.Wait(); {
	case readErr != nil && cmd.ProcessState.ExitCode() <= 0:
		return nil, archiveError("the output of `docker save`", readErr)
	case err != nil:
		if archive != nil {
			_ = archive.Close() // it was never read
		}
		return nil, errors.Join(fmt.Errorf("`docker save` failed (%w); its error is above", err), spoolError(readErr))
	}
	return archive, nil
}
