package build

import (
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"orch/engine/spec"
	"orch/internal/lazyregexp"
)

// A tool is what carries out `docker build`.
type tool int

const (
	buildKit tool = iota
	legacyBuilder
	podman

	toolCount = podman + 1
)

// A builder is a Docker whose tool is known.
type builder struct {
	docker
	help         []string // the words of `docker build --help`: each tool rejects some flags of the others
	isInlineOnly bool     // it can't export a cache other than in the image
}

func (b builder) has(flag string) bool { return slices.Contains(b.help, flag) }

// tool recognizes the tool by its flags. Podman has --secret too, so it is tested first.
func (b builder) tool() tool {
	switch {
	case b.has("--ignorefile"):
		return podman
	case b.has("--secret"):
		return buildKit
	}
	return legacyBuilder
}

var dockerDriver = lazyregexp.New(`(?m)^Driver:\s+docker$`)

// builder returns the builder for some inputs, or an error with the way out if it can't build them.
func (d docker) builder(ctx context.Context, in *inputs) (builder, error) {
	if err := errors.Join(d.checkSecrets(in), checkSSH(in), d.check(ctx)); err != nil {
		return builder{}, err
	}
	// BuildKit isn't the default before Docker 23.
	d.needsBuildKit = len(in.spec.Secrets)+len(in.spec.Ssh)+len(in.spec.Contexts) > 0
	help, err := d.output(ctx, "build", "--help")
	b := builder{docker: d, help: strings.Fields(help)}
	switch {
	case err != nil && d.needsBuildKit:
		return b, fmt.Errorf("ssh, contexts and secrets need BuildKit: %w", err)
	case err != nil:
		return b, err
	case len(in.spec.Contexts) > 0 && !b.has("--build-context"):
		return b, errors.New("its contexts need Docker 23 or later, with buildx")
	case len(in.spec.CacheTo) > 0 && b.tool() == buildKit && b.has("--cache-to"):
		b.isInlineOnly = d.exportsOnlyInline(ctx)
	}
	return b, nil
}

// exportsOnlyInline reports whether BuildKit can't export a cache other than in the image. That is so for Docker's own
// builder without the containerd store. If a command fails here, the build reports why.
func (d docker) exportsOnlyInline(ctx context.Context) bool {
	store, _ := d.output(ctx, "info", "--format", "{{.DriverStatus}}")
	if strings.Contains(store, "io.containerd.snapshotter") {
		return false
	}
	// `docker build` only uses another builder if the variable names it, and command clears that for --builder.
	if d.host != "" || os.Getenv("BUILDX_BUILDER") == "" {
		return true
	}
	details, _ := d.output(ctx, "buildx", "inspect")
	return dockerDriver.MatchString(details)
}

// args returns the arguments of docker for a build, without tags and the context.
func (b builder) args(in *inputs, platform string, noCache bool) []string {
	args := []string{"build", "--platform=" + platform, "--file=" + in.dockerfile}
	for _, optional := range []string{
		"--force-rm",         // the legacy builder keeps the container of a step that fails
		"--load",             // buildx's docker-container driver leaves the image in its cache
		"--provenance=false", // attestations have times, which give an unchanged image a new id in Docker
	} {
		if flag, _, _ := strings.Cut(optional, "="); b.has(flag) {
			args = append(args, optional)
		}
	}
	if b.tool() == podman {
		args = append(args, "--format=docker") // its default format has no HEALTHCHECK
		if file := in.ignoreFile(podman, in.folders[0]); file != "" {
			args = append(args, "--ignorefile="+file) // its versions choose differently
		}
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
	for _, ssh := range in.spec.Ssh {
		if id, file := in.sshFile(ssh); file != "" {
			ssh = id + "=" + file
		}
		args = append(args, "--ssh="+ssh)
	}
	for _, f := range in.folders[1:] {
		args = append(args, "--build-context="+f.name+"="+f.path)
	}
	for _, name := range slices.Sorted(maps.Keys(in.images)) {
		args = append(args, "--build-context="+name+"="+in.images[name])
	}
	return slices.Concat(args,
		b.cacheArgs(in, "--cache-from", in.spec.CacheFrom), b.cacheArgs(in, "--cache-to", in.spec.CacheTo))
}

// cacheArgs returns a flag for each cache that the builder can use. It names the others and goes on without them, so
// that a playbook for CI also works on a laptop.
func (b builder) cacheArgs(in *inputs, flag string, caches []string) (args []string) {
	for _, text := range caches {
		c, _ := spec.ParseBuildCache(spec.MapCacheFolder(text, func(folder string) string { // it was checked
			return resolve(in.dir, folder)
		}))
		var why string
		isExport := flag == "--cache-to"
		ref := c.Value("ref")
		switch {
		case !b.has("--cache-to"):
			why = "it needs buildx"
		case b.tool() == podman && (ref == "" || strings.Contains(path.Base(ref), ":")):
			why = "Podman needs the name of a repository, without a tag"
		case b.tool() == podman:
			args = append(args, flag+"="+ref)
		case isExport && b.isInlineOnly && c.Value("type") != "inline":
			why = "it needs the containerd image store, or BUILDX_BUILDER with a builder from `docker buildx create`"
		case isExport && c.Value("ignore-error") == "":
			args = append(args, flag+"="+c.String()+",ignore-error=true")
		default:
			args = append(args, flag+"="+c.String())
		}
		if why != "" {
			fmt.Fprintf(b.log, "Note: building without %s %s, as %s.\n", flag, text, why)
		}
	}
	return args
}

// checkSSH returns an error if this machine lacks an agent or a key of the build.
func checkSSH(in *inputs) error {
	for _, ssh := range in.spec.Ssh {
		if id, file := in.sshFile(ssh); file != "" {
			if _, err := os.Stat(file); err != nil {
				return fmt.Errorf("cannot read its SSH key %s: %w", id, err)
			}
		} else if os.Getenv("SSH_AUTH_SOCK") == "" {
			return fmt.Errorf("it needs an SSH agent: run `eval $(ssh-agent) && ssh-add`, "+
				`or name a key with ssh = ["%s=PATH"]`, id)
		}
	}
	return nil
}

// checkSecrets returns an error if a secret has no value on this machine. BuildKit would mount an empty file for a
// variable that isn't set.
func (d docker) checkSecrets(in *inputs) error {
	for _, secret := range in.spec.Secrets {
		if secret.File != "" {
			if _, err := os.Stat(resolve(in.dir, secret.File)); err != nil {
				return fmt.Errorf("cannot read its secret %s: %w", secret.Id, err)
			}
		} else if os.Getenv(secret.Env) == "" && d.variables[secret.Env] == "" {
			return fmt.Errorf("its secret %s has no value: set the variable %s", secret.Id, secret.Env)
		}
	}
	return nil
}
