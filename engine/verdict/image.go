package verdict

import (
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
