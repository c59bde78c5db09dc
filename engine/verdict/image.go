package verdict

import (
	"slices"
	"strings"
	"time"

	"orch/engine/api"
)

// oldImageMonths is the age from which an image has probably missed patches.
const oldImageMonths = 6

// IsOldImage reports whether an image is old although no newer one is there: it is built, or its tag hasn't moved.
func IsOldImage(image *api.ImageStanding, now time.Time) bool {
	hasNoSuccessor := image.State == api.ImageBuilt || (image.State == api.ImageCurrent && image.Reason == "")
	if !hasNoSuccessor || image.CreatedAt == nil {
		return false
	}
	return image.CreatedAt.AsTime().AddDate(0, oldImageMonths, 0).Before(now)
}

// RefreshCommand returns the command that installs the newer images of a stack, or "" if there are none to advise.
// images are the stack's. It leaves out those whose standing has a reason: such an image may have failed already, or
// lack a backup, and the reason has its own advice.
func RefreshCommand(images []*api.ImageStanding) string {
	var advised []*api.ImageStanding
	var excepted []string // services
	for _, image := range images {
		if image.State == api.ImageOutdated && image.Reason == "" {
			advised = append(advised, image)
		} else if image.State == api.ImageOutdated {
			excepted = append(excepted, servicesOfImage(image)...)
		}
	}
	if len(advised) == 0 {
		return ""
	}
	command := "orch stack refresh " + advised[0].Stack
	if len(excepted) == 0 {
		return command
	}
	// A service's name stands for its own tag and its sidecars' tags. One name would be enough for each tag, but that
	// of a job would hide that the command also restarts a database.
	var names []string
	for _, image := range advised {
		for _, service := range servicesOfImage(image) {
			if !slices.Contains(excepted, service) {
				names = append(names, service)
			}
		}
	}
	if len(names) == 0 {
		return ""
	}
	slices.Sort(names)
	return command + " " + strings.Join(slices.Compact(names), " ")
}

// ServiceOfImage returns the name of a service that runs an image, itself or in a sidecar. Commands that update an
// image take that name.
func ServiceOfImage(image *api.ImageStanding) string { return servicesOfImage(image)[0] }

func servicesOfImage(image *api.ImageStanding) (names []string) {
	for _, program := range image.Services {
		service, _, _ := strings.Cut(program, "/")
		names = append(names, service)
	}
	return names
}

// AdviceForGoneImage says how a stack gets away from an image that its registry has deleted.
func AdviceForGoneImage(image *api.ImageStanding) string {
	refresh := "run `orch stack refresh " + image.Stack + " " + ServiceOfImage(image) + "`"
	// With a reason, the tag's present image may be the one that was rolled back.
	if image.State == api.ImageOutdated && image.Reason == "" {
		return refresh
	}
	return "push a working image under that tag, and " + refresh
}
