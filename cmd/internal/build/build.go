// Package build makes the images of a stack's builds on this machine, and pushes those that the cluster lacks. It only
// builds what its caller has evaluated: a cluster says which platforms are needed, never what to run.
//
// A source is a string that says what an image was made from, such as a hash of files. A view is the part of a build's
// files that one tool reads. The former source is the one that 0.1.0 computes. DESIGN.md has the details.
package build

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"

	"orch/cmd/internal/push"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/imagearchive"
)

// Options say where and whether to build.
type Options struct {
	Dir      string    // of the root playbook
	Playbook string    // path of the root playbook, for advice on .dockerignore; empty: none
	Rebuild  bool      // build without Docker's cache, even if the stack has an image of the source
	Refresh  []string  // services whose images are rebuilt, on the newest base images
	From     string    // the stack whose images are taken instead of building; the Store has to offer only those
	DryRun   bool      // only say what would be built
	Builders Builders  // nil: the current Docker builds for all platforms
	Log      io.Writer // for progress, and the output of programs

	// Variables has values for the secrets of builds, as from a Compose project's .env. The shell's own win.
	Variables map[string]string
	// ProjectSecrets has the absolute paths of the files that Compose projects declare as secrets.
	ProjectSecrets []string
}

// Result is the outcome of one build.
type Result struct {
	Key, Name string
	Services  []string
	Images    []*api.Image    // sorted by platform
	Built     []string        // platforms whose images this command made
	Taken     []*api.ImageRef // the rows of other stacks that it took images from, or that a dry run would
	Unbuilt   []string        // platforms that a dry run left without an image
}

// Table returns results as a request for a plan or a release carries them.
func Table(results []Result) (table []*api.BuiltImages) {
	for _, r := range results {
		row := &api.BuiltImages{Key: r.Key, Unbuilt: r.Unbuilt, Offered: r.Taken}
		for _, image := range r.Images {
			row.Images = append(row.Images, &api.PlatformImage{Platform: image.Platform, Id: image.Id})
		}
		table = append(table, row)
	}
	return table
}

// Run returns the images of a stack's builds. It builds and pushes those that the store doesn't have.
func Run(ctx context.Context, store Store, stack *api.StackSpec, o Options) ([]Result, error) {
	// Commands run before any source is hashed, as they may write into the context of another build.
	var commands, others []*spec.Build
	for _, b := range spec.Builds(stack) {
		if len(b.Spec.Command) > 0 {
			commands = append(commands, b)
		} else {
			others = append(others, b)
		}
	}
	first, err := runAll(ctx, store, stack, commands, o)
	if err != nil {
		return nil, err
	}
	rest, err := runAll(ctx, store, stack, others, o)
	if err != nil {
		return nil, err
	}
	return append(first, rest...), nil
}

func runAll(ctx context.Context, store Store, stack *api.StackSpec, builds []*spec.Build, o Options) ([]Result, error) {
	var jobs []*job
	var results []Result
	local := localImages{}
	secretFiles := SecretFiles(stack, o.Dir, o.ProjectSecrets...)
	for _, b := range builds {
		j := &job{
			Options: o, Build: b, store: store, stack: stack.Name, name: spec.BuildName(b.Spec), local: local,
			secretFiles: secretFiles,
		}
		isRefreshed := func(svc *api.ServiceSpec) bool {
			host, _, _ := strings.Cut(svc.Name, "/") // a sidecar is refreshed with its service
			return slices.Contains(o.Refresh, host)
		}
		j.pulls = slices.ContainsFunc(b.Services, isRefreshed)
		j.Rebuild = j.Rebuild || j.pulls
		if err := j.identify(ctx); err != nil {
			return nil, j.failed(ctx, err)
		}
		jobs = append(jobs, j)
	}
	found, err := find(ctx, store, jobs)
	if err != nil {
		return nil, err
	}
	for _, j := range jobs {
		result, err := j.run(ctx, found[j.Key])
		if err != nil {
			return nil, j.failed(ctx, err)
		}
		results = append(results, result)
	}
	return results, nil
}

// A job is one build of a stack, for all of its platforms.
type job struct {
	Options
	*spec.Build
	store       Store
	stack, name string
	local       localImages
	secretFiles []string // of the whole stack
	pulls       bool     // it is refreshed, so it pulls its base images

	sources   []string              // to look for, as in api.Image; a command has none, as its inputs are unknown
	baseNames []string              // of the images that its Dockerfile uses
	inputs    *inputs               // of a build with a context
	stamp     stamp                 // of inputs, before the build
	imageID   string                // in Docker, of a build that names an image
	archive   *imagearchive.Archive // the latest one, which may serve further platforms; nil: none
}

// identify finds the source of the build.
func (j *job) identify(ctx context.Context) (err error) {
	if err := spec.CheckBuild(j.Spec); err != nil { // this confines a package's paths, and locate checks its links
		return err
	}
	switch b := j.Spec; {
	case len(b.Command) > 0:
		return nil // nobody knows what a command reads, so it has no source and runs every time
	case b.Image != "":
		j.imageID, err = docker{log: j.Log}.imageID(ctx, b.Image)
		j.sources = []string{dockerSource(j.imageID)}
	default:
		err = j.identifyContext(ctx)
	}
	return err
}

// dockerSource returns the source of an image that has an id in some Docker. With the containerd store, that isn't the
// id that the cluster uses.
func dockerSource(id string) string { return "docker:" + id }

func (j *job) run(ctx context.Context, found *api.FoundImages) (Result, error) {
	r := Result{Key: j.Key, Name: j.name}
	for _, svc := range j.Services {
		r.Services = append(r.Services, svc.Name)
	}
	j.dropOutdated(ctx, found)
	var err error
	if r.Taken, err = j.promote(ctx, found); err != nil {
		return r, err
	}
	var missing []string
	r.Images, missing = decide(j.Spec, found, j.Rebuild)
	switch {
	case len(r.Images)+len(missing) == 0:
		return r, errors.New("the cluster named no platform for it: pass platforms = [\"linux/amd64\"] to build()")
	case len(missing)+len(r.Taken) == 0 && !j.DryRun:
		fmt.Fprintf(j.Log, "The source of %s is unchanged: the cluster has its image.\n", j.name)
	case len(missing) > 0 && j.inputs != nil:
		j.advise()
	}
	j.warnOfFormer(ctx, r.Images)
	if j.DryRun {
		r.Unbuilt = missing
		return r, nil
	}
	j.adopt(ctx, r.Images)
	defer j.closeArchive()
	for _, platform := range missing {
		image, err := j.produce(ctx, platform)
		if err != nil {
			return r, err
		}
		r.Images = append(r.Images, image)
		r.Built = append(r.Built, platform)
	}
	slices.SortFunc(r.Images, byPlatform)
	return r, nil
}

// produce makes the image for a platform, and pushes it.
func (j *job) produce(ctx context.Context, platform string) (*api.Image, error) {
	switch {
	case len(j.Spec.Command) > 0:
		// The archive that the command wrote for another platform may hold this one's image, too.
		if j.imagesFor(platform) == nil {
			fmt.Fprintf(j.Log, "Running %s for %s.\n", j.name, platform)
			j.closeArchive()
			err := watch(ctx, j.Spec.Command[0], buildTimeout, nil, func(ctx context.Context) (err error) {
				j.archive, err = runCommand(ctx, j.Spec.Command, j.Dir, platform, j.Log)
				return err
			})
			if err != nil {
				return nil, err
			}
		}
		return j.push(ctx, platform, nil)
	case j.Spec.Image != "":
		return j.export(ctx, docker{log: j.Log}, j.imageID, platform, j.sources)
	}
	return j.build(ctx, platform)
}

// export pushes an image of a Docker. It saves the image only if the cluster doesn't have it.
func (j *job) export(ctx context.Context, d docker, id, platform string, sources []string) (*api.Image, error) {
	found, err := j.store.Find(ctx, map[string]string{j.Key: dockerSource(id)})
	if err != nil {
		return nil, err
	}
	if known := withPlatform(found[j.Key].GetImages(), platform); known != nil {
		image, err := j.store.Tag(ctx, known, sources)
		// If the engines have lost layers of the known image, it is pushed like a new one.
		if !errors.Is(err, push.ErrLayersMissing) {
			return image, err
		}
	}
	if j.archive == nil {
		if j.archive, err = d.save(ctx, id); err != nil {
			return nil, err
		}
	}
	return j.push(ctx, platform, sources)
}

// push sends the archive's image for a platform.
func (j *job) push(ctx context.Context, platform string, sources []string) (*api.Image, error) {
	images := j.imagesFor(platform)
	switch {
	case len(images) > 1:
		return nil, fmt.Errorf("the archive holds %d images for %s, but must hold one", len(images), platform)
	case len(images) == 1:
		if j.inputs != nil {
			isCrossBuilt := architecture(platform) != runtime.GOARCH
			if err := checkPrograms(images[0], isCrossBuilt); err != nil {
				return nil, err
			}
		}
		return j.store.Push(ctx, j.name, images[0], sources)
	}
	return nil, j.wrongPlatformError(platform)
}

// wrongPlatformError returns the error for an archive that has no image for a platform.
func (j *job) wrongPlatformError(platform string) error {
	var has []string
	for _, image := range j.archive.Images {
		has = append(has, image.Platform)
	}
	remedy := "get the image for " + platform
	if len(j.Spec.Command) > 0 {
		remedy = "make the command build for $" + platformVariable
	} else if j.inputs != nil {
		remedy = fmt.Sprintf("build on such a machine with --builder %s=ssh://HOST", architecture(platform))
	}
	return fmt.Errorf("the image is for %s, but %s is needed: %s, or pass platforms = [%q] to build(), which "+
		"keeps its tasks off other nodes", strings.Join(has, " and "), platform, remedy, has[0])
}

// imagesFor returns the images of the archive that are for a platform.
func (j *job) imagesFor(platform string) (images []*imagearchive.Image) {
	if j.archive == nil {
		return nil
	}
	for _, image := range j.archive.Images {
		if image.Platform == platform {
			images = append(images, image)
		}
	}
	return images
}

func (j *job) closeArchive() {
	if j.archive != nil {
		_ = j.archive.Close() // it was only read
		j.archive = nil
	}
}

// failed returns err with the name of the build. After an interrupt, what programs report says nothing.
func (j *job) failed(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return fmt.Errorf("cannot make the image of %s (%s): %w", j.Services[0].Name, j.name, err)
}
