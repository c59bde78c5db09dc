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
	var stack string
	var services []string
	hasExceptions := false
	for _, image := range images {
		if image.State != api.ImageOutdated {
			continue
		}
		if image.Reason != "" {
			hasExceptions = true
			continue
		}
		stack = image.Stack
		services = append(services, ServiceOfImage(image))
	}
	if stack == "" {
		return ""
	}
	if !hasExceptions {
		return "orch stack refresh " + stack
	}
	slices.Sort(services)
	return "orch stack refresh " + stack + " " + strings.Join(slices.Compact(services), " ")
}

// ServiceOfImage returns the name of a service that runs an image, itself or in a sidecar. Commands that update an
// image take that name.
func ServiceOfImage(image *api.ImageStanding) string {
	service, _, _ := strings.Cut(image.Services[0], "/")
	return service
}
