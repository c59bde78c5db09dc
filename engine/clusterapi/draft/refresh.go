package draft

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/image/tags"
	"orch/engine/security/access"
	"orch/engine/security/ca"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/lazyregexp"
)

// This file drafts a refresh: a release that gives a stack newer images of its tags, without its playbook.
// refresh_images.go chooses the images, and refresh_backups.go looks at the data that they get to write to.

// RefreshOptions says what a refresh installs. The zero value installs the current image of each tag.
type RefreshOptions struct {
	// Services limits it to the tags of these services, by their names in the stack. Other services with the same tags
	// get the new images too.
	Services []string
	// Images are installed exactly, without asking where their tags point. Each has the form TAG@DIGEST.
	Images []string
	// Record is stored with the release. By default, it names the recent backups of the refreshed services.
	Record *api.Refresh
}

// refreshPlan is the part of a draft that only a refresh has.
type refreshPlan struct {
	uses  []tags.Use        // those that may get another image
	given map[string]string // digests by tag; empty: the registries are asked

	services []string // those that get another image, sorted; installNewerImages sets them
}

// Refresh returns a draft that installs newer images. Draft.Images lists them. If there are none, the draft has no
// Changes and isn't needed. ctx needs no caller. With o.Images, the tags aren't looked up.
func (b *Builder) Refresh(ctx context.Context, stack string, o RefreshOptions) (*Draft, error) {
	v := b.View()
	st := v.Stack(stack)
	if st == nil {
		return nil, &Missing{"stack", stack}
	}
	if err := access.MayChange(v, ca.From(ctx), stack); err != nil {
		return nil, err
	}
	if err := checkMayRefresh(v, st); err != nil {
		return nil, err
	}
	d := draftOfRunning(v, st)
	for _, name := range o.Services {
		if serviceIn(d.Release, name) == nil {
			return nil, &Missing{"service", spec.ServiceID(stack, name)}
		}
	}
	uses := d.usesToRefresh(v, o.Services)
	given, err := givenDigests(stack, uses, o.Images)
	if err != nil {
		return nil, err
	}
	d.refreshPlan = &refreshPlan{uses: uses, given: given}
	notes := slices.Clone(d.Warnings)
	if _, err := b.complete(ctx, d); err != nil {
		return nil, err
	}
	services := d.refreshPlan.services
	if len(services) == 0 {
		// It must not be committed for another reason, such as the failure of the newest release.
		d.isVoid = true
		d.Changes = nil
		d.Warnings = notes
		return d, nil
	}
	d.Release.CausePhrase = phrase.Refresh(strings.Join(services, ", "))
	record := proto.CloneOf(o.Record)
	if record == nil {
		record = &api.Refresh{Backups: d.findRecentBackups(v, time.Now())}
	} else {
		d.Release.Snapshots = nil // an automatic refresh has fresh backups, and a copy could outlast its window
	}
	if v.Cluster().GetVersion() >= state.KeepsTags {
		d.Release.Refresh = record
	}
	return d, nil
}

// checkMayRefresh refuses a stack that doesn't run, or whose newest release hasn't ended. A refresh would start the
// first, and would supersede the release of the second.
func checkMayRefresh(v state.View, st *api.Stack) error {
	if st.Removed {
		return refusal(Blocked, fmt.Errorf("stack %q is being removed, so it can't be refreshed", st.Name))
	}
	if err := checkStackStarted(v, st.Name); err != nil {
		return err
	}
	outcome := v.Release(st.Name, st.Release).GetOutcome()
	if outcome == "" || outcome == api.OutcomePaused {
		return refusal(Blocked, fmt.Errorf("cannot refresh stack %q until its release %d has ended: "+
			"`orch status %[1]s` shows what that waits for", st.Name, st.Release))
	}
	return nil
}

// usesToRefresh returns the stack's uses of the tags that some services follow, or without any, that all follow. It
// adds a note for each image of theirs that a refresh can't update.
func (d *Draft) usesToRefresh(v state.View, services []string) []tags.Use {
	isNamed := func(program *api.ServiceSpec) bool { return slices.Contains(services, serviceOf(program)) }
	for _, program := range filter(programsOf(d.Release.Spec.Services...), isNamed) {
		if program.Task.Build != nil {
			d.warnf("note: the image of %s is built from source: deploy its playbook with --refresh %s to rebuild it.",
				program.Name, serviceOf(program))
		} else if !spec.IsFromRegistry(program.Task) {
			d.warnf("note: %s runs no image from a registry, so it can't be refreshed.", program.Name)
		}
	}
	all := tags.Uses(v, d.Release.Stack)
	isSelected := map[string]bool{} // by tag
	for _, use := range all {
		if len(services) > 0 && !slices.ContainsFunc(use.Programs, isNamed) {
			continue
		}
		switch {
		case use.IsPinned:
			d.warnf("note: the playbook pins image %s by its digest, so only a deployment changes it.", use.Tag)
		case use.Digest == "":
			d.warnf("note: image %s has no digest, so it can't be refreshed: it is a local image, or its registry "+
				"didn't respond when it was deployed. `orch service restart %s` looks it up again.",
				use.Tag, spec.ServiceID(use.Stack, serviceOf(use.Programs[0])))
		default:
			isSelected[use.Tag] = true
		}
	}
	return filter(all, func(use tags.Use) bool { return isSelected[use.Tag] && use.FollowsTag() })
}

// digestSyntax is the grammar of digests in the OCI Image Format Specification.
var digestSyntax = lazyregexp.New(`^[a-z0-9]+([+._-][a-z0-9]+)*:[a-zA-Z0-9=_-]+$`)

// givenDigests returns the digests of images by their tags. A client sends the images, so each may only add a digest to
// the tag of one of the uses.
func givenDigests(stack string, uses []tags.Use, images []string) (map[string]string, error) {
	digests := map[string]string{}
	for _, image := range images {
		tag, digest, _ := strings.Cut(image, "@")
		if !digestSyntax.MatchString(digest) {
			return nil, invalid("invalid image %q: a refresh needs a tag with a digest, as in nginx:1@sha256:…", image)
		}
		if !slices.ContainsFunc(uses, func(use tags.Use) bool { return use.Tag == tag }) {
			return nil, invalid("cannot install image %q, because the services to refresh don't follow its tag: "+
				"`orch stack refresh %s` shows what can be refreshed", image, stack)
		}
		if other := digests[tag]; other != "" && other != digest {
			return nil, invalid("tag %q is given with two digests: a refresh installs one image for each tag", tag)
		}
		digests[tag] = digest
	}
	return digests, nil
}
