package build

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"orch/engine/api"
	"orch/internal/sizelimit"
)

// identifyContext finds the sources of a build that has a context.
func (j *job) identifyContext(ctx context.Context) (err error) {
	if j.inputs, err = locate(j.Dir, j.Spec); err != nil {
		return err
	}
	j.inputs.secretFiles = j.secretFiles
	if j.stamp, err = j.inputs.scan(ctx); err != nil {
		return err
	}
	j.sources = j.stamp.withFormer(j.stamp.sources()...)
	dockerfile, err := sizelimit.Text.ReadFile(j.inputs.dockerfile)
	j.baseNames = baseNames(string(dockerfile), j.Spec)
	return err
}

// docker returns the Docker that builds for a platform.
func (j *job) docker(platform string) docker {
	return docker{host: j.Builders[platform], log: j.Log, variables: j.secretVariables()}
}

// secretVariables returns the values of Options.Variables that this build's secrets need, and that the shell lacks.
func (j *job) secretVariables() map[string]string {
	needed := map[string]string{}
	for _, secret := range j.Spec.GetSecrets() {
		if value := j.Variables[secret.Env]; value != "" && os.Getenv(secret.Env) == "" {
			needed[secret.Env] = value
		}
	}
	return needed
}

// build builds the context for a platform, and pushes the image.
func (j *job) build(ctx context.Context, platform string) (*api.Image, error) {
	fmt.Fprintf(j.Log, "Building %s for %s.\n", j.name, platform)
	var sources []string
	var inspecting sync.WaitGroup // each call of docker takes tens of milliseconds
	inspecting.Go(func() {
		for _, base := range j.bases(ctx, platform) {
			sources = append(sources, base.source())
		}
	})
	b, err := j.docker(platform).builder(ctx, j.inputs)
	inspecting.Wait()
	if err != nil {
		return nil, err
	}
	before := j.stamp.views[b.tool()]
	if before.err != nil {
		return nil, before.err
	}
	j.warnOfToolLimits(b)

	in, removeCopies, err := j.inputs.withoutKeys(b.tool(), before.entries, j.Log)
	if err != nil {
		return nil, err
	}
	defer removeCopies()
	folder := in.context
	isUnchanged := false // until the scan after the build shows that no file was edited meanwhile
	if b.tool() == buildKit {
		a, err := newAlias(in, before.entries, j.Rebuild)
		if err != nil {
			return nil, err
		}
		defer func() { a.close(isUnchanged) }()
		folder = a.path()
	}
	tag := cacheTag(j.inputs, platform)
	args := slices.Concat(b.args(in, platform, j.Rebuild), j.pullArgs(ctx, platform))
	id, release, err := b.build(ctx, append(args, "--tag="+tag, folder), platform)
	removeCopies() // they may lie in the context, where the scan would take them for a change
	// A scan that fails has met a change as well, such as a file that was just removed.
	_, after, _ := j.inputs.view(ctx, newScanner(), b.tool())
	isUnchanged = slices.Equal(before.entries, after) // even a build that has failed keeps its alias then
	if err != nil {
		return nil, err
	}
	defer release()

	sources = append(sources, dockerSource(id))
	// After an edit during the build, the image may hold either version of a file. It gets no hash of the files then,
	// or later deployments would reuse it for contents that it may not have.
	if isUnchanged {
		sources = append(sources, j.stamp.withFormer(before.source)...)
	} else if ctx.Err() == nil {
		fmt.Fprintf(j.Log, "The files of %s changed during the build, so the next run builds it again.\n", j.name)
	}

	j.closeArchive() // or export would reuse the archive of the previous platform
	expired := make(chan error)
	go func() { expired <- b.expireTags(ctx, tag, time.Now().Add(-cacheLifetime)) }()
	image, err := j.export(ctx, b.docker, id, platform, sources)
	if problem := <-expired; problem != nil && err == nil {
		fmt.Fprintf(j.Log, "Cannot remove old tags of %s: %v\n", repository, problem)
	}
	return image, err
}

// warnOfToolLimits names the ignore files and flags that have no effect with a builder's tool.
func (j *job) warnOfToolLimits(b builder) {
	switch b.tool() {
	case legacyBuilder:
		if own := j.inputs.dockerfile + ".dockerignore"; exists(own) {
			fmt.Fprintf(j.Log, "Note: Docker's legacy builder doesn't read %s: install buildx, or use .dockerignore.\n",
				filepath.Base(own))
		}
	case buildKit:
		for _, f := range j.inputs.folders {
			for _, file := range j.inputs.ignoreFiles(f) {
				if filepath.Ext(file) == ".dockerignore" && leavesFolder(file) {
					fmt.Fprintf(j.Log, "Warning: BuildKit doesn't follow the link %s, so the files that it lists "+
						"may end up in the image: replace it with a copy.\n", file)
				}
			}
		}
	case podman:
		if b.host != "" {
			fmt.Fprintf(j.Log, "Note: Podman ignores --builder, so it doesn't build on %s.\n", b.host)
		}
	}
}
