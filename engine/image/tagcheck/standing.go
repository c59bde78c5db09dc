package tagcheck

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/image/tags"
	"orch/engine/security/outbound"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/span"
)

// Standings says whether the images of a stack are up to date, sorted by image. It only reads the state and the
// schedule's memory.
func (s *Schedule) Standings(v state.View, stack string) []*api.ImageStanding {
	all := unpulledStandings(v, stack)
	for _, u := range tags.Uses(v, stack) {
		all = append(all, s.Standing(v, u))
	}
	slices.SortStableFunc(all, func(a, b *api.ImageStanding) int { return cmp.Compare(a.Image, b.Image) })
	return all
}

// Standing says whether the image of a use is up to date.
func (s *Schedule) Standing(v state.View, u tags.Use) *api.ImageStanding {
	id := tags.RowID(v, u)
	t := cmp.Or(s.tracks[id], &track{})
	out := &api.ImageStanding{
		Stack: u.Stack, Image: u.Tag, Digest: u.Digest, State: api.ImageUnchecked,
		CreatedAt: plausibleDate(t.known.dates[u.Digest], firstDeployed(v, u.Stack, u.Image())),
	}
	for _, program := range u.Programs {
		out.Services = append(out.Services, program.Name)
	}
	if u.IsPinned {
		out.State = api.ImagePinned
		return out
	}
	if out.Reason = whyNeverChecked(v, u); out.Reason != "" {
		return out
	}

	row := v.Tag(id)
	out.CheckedAt = timestampOf(t.checkedAt)
	out.Gone = t.isGone[u.Digest]
	out.FailingSince = row.GetFailure().GetBeganAt()
	complete, lacking := newerImages(v, u, row)
	if len(complete) > 0 { // that stays true even if later checks fail
		out.State = api.ImageOutdated
		out.OutdatedSince = complete[0].SeenAt
		out.NewerDigest = complete[len(complete)-1].Digest
		return out
	}
	if out.Reason = s.whyUnknown(t, row, u.Digest); out.Reason != "" {
		return out
	}
	out.State = api.ImageCurrent
	if len(lacking) > 0 {
		out.Reason = "the tag has a newer image, but not for " + strings.Join(lacking, " and ")
	}
	return out
}

// whyNeverChecked returns why no check is made for a use, or "".
func whyNeverChecked(v state.View, u tags.Use) string {
	if u.Digest == "" {
		return "it was deployed without a digest, because the image is only on nodes or its registry didn't respond"
	}
	if why := whyOff(v); why != "" {
		return why
	}
	if err := outbound.Registry(v, u.Stack, u.Programs[0].Task); err != nil {
		return "the check is " + err.Error()
	}
	return ""
}

// newerImages returns the newer images that have all the platforms that a use needs, oldest first, and the platforms
// that the newest lacks.
func newerImages(v state.View, u tags.Use, row *api.Tag) (complete []*api.TagImage, lacking []string) {
	i := slices.IndexFunc(row.GetImages(), func(image *api.TagImage) bool { return image.Digest == u.Digest })
	if i < 0 {
		return nil, nil
	}
	platforms := tags.Platforms(v, u)
	for _, image := range tags.Newer(row, u.Digest, platforms) {
		lacking = tags.Lacking(image, row.Images[i], platforms)
		if len(lacking) == 0 {
			complete = append(complete, image)
		}
	}
	return complete, lacking
}

// whyUnknown returns why an image without a newer one can't be called current, or "" if it can.
func (s *Schedule) whyUnknown(t *track, row *api.Tag, digest string) string {
	if t.isUnasked {
		return t.problem
	}
	if problem := cmp.Or(t.problem, row.GetFailure().GetProblem()); problem != "" {
		return "the last check failed: " + problem
	}
	isCovered := !t.checkedAt.IsZero() && t.canPlace(row, digest)
	if isCovered {
		return ""
	}
	if retryAt := s.retryAt[t.host]; retryAt.After(s.dueAt(t)) {
		return fmt.Sprintf("%s limits the rate of requests, so the first check waits until %s", t.host,
			retryAt.UTC().Format("2006-01-02 15:04 MST"))
	}
	return "its first check is still to come"
}

// unpulledStandings returns the standings of the images that no node pulls: builds, and those with pull = "never".
func unpulledStandings(v state.View, stack string) (all []*api.ImageStanding) {
	byImage := map[string]*api.ImageStanding{}
	for _, svc := range v.ServicesOf(stack) {
		if svc.Removed {
			continue
		}
		for _, program := range spec.Programs(&api.StackSpec{Services: []*api.ServiceSpec{svc.Spec}}).Services {
			task := program.Task
			if task.GetRuntime() != api.RuntimeDocker || spec.IsFromRegistry(task) {
				continue
			}
			if byImage[task.Image] == nil {
				byImage[task.Image] = unpulledStanding(v, stack, task)
				all = append(all, byImage[task.Image])
			}
			byImage[task.Image].Services = append(byImage[task.Image].Services, program.Name)
		}
	}
	return all
}

func unpulledStanding(v state.View, stack string, task *api.TaskSpec) *api.ImageStanding {
	deployed := firstDeployed(v, stack, task.Image)
	if task.Build == nil {
		tag, digest, _ := strings.Cut(task.Image, "@")
		return &api.ImageStanding{
			Stack: stack, Image: tag, Digest: digest, CreatedAt: timestampOf(deployed),
			State: api.ImageUnchecked, Reason: "it is never pulled, so only the nodes have it",
		}
	}
	out := &api.ImageStanding{Stack: stack, Image: spec.BuildName(task.Build), State: api.ImageBuilt}
	var built time.Time // of the oldest of its platforms
	for _, image := range task.Images {
		out.Digest = cmp.Or(out.Digest, image.Id)
		row := v.Image(stack, image.Id)
		built = span.Earlier(built, timeOf(row.GetBuiltAt()))
		deployed = span.Earlier(deployed, timeOf(row.GetPushedAt()))
	}
	out.CreatedAt = plausibleDate(built, deployed)
	return out
}

// firstImages is when Docker appeared. Reproducible builds give their images an earlier date, such as 1970 or 1980.
var firstImages = time.Date(2013, time.January, 1, 0, 0, 0, 0, time.UTC)

// plausibleDate returns an image's own date if that can be true, and otherwise when the stack first had the image.
// Either may be zero.
func plausibleDate(own, deployed time.Time) *timestamppb.Timestamp {
	if own.Before(firstImages) {
		return timestampOf(deployed)
	}
	return timestampOf(span.Earlier(own, deployed))
}

func timeOf(t *timestamppb.Timestamp) time.Time {
	if t == nil {
		return time.Time{}
	}
	return t.AsTime()
}

func timestampOf(t time.Time) *timestamppb.Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t)
}
