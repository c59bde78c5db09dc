package render

import (
	"fmt"
	"strings"
	"time"

	"orch/engine/api"
	"orch/internal/span"
)

// oldImageAge is the age from which an image without a successor is remarked on: six months.
const oldImageAge = 183 * span.Day

// ImageState returns the state of an image for a table.
func ImageState(s *api.ImageStanding) string {
	if s.State == api.ImageUnchecked {
		return "not checked"
	}
	return s.State
}

// ImageRemark returns in whole sentences what there is to say about an image besides its state, or "".
func ImageRemark(s *api.ImageStanding, now time.Time) string {
	var sentences []string
	if s.Reason != "" && s.State == api.ImageUnchecked {
		sentences = append(sentences, "Not checked: "+s.Reason)
	} else if s.Reason != "" {
		sentences = append(sentences, strings.ToUpper(s.Reason[:1])+s.Reason[1:])
	}
	if s.RefreshAt != nil {
		at := span.Later(s.RefreshAt.AsTime(), now).Local().Format("2006-01-02 15:04")
		sentences = append(sentences, "An automatic refresh is expected at "+at)
	}
	if s.FailingSince != nil {
		sentences = append(sentences, "Its checks have been failing for "+span.Coarse(now.Sub(s.FailingSince.AsTime())))
	}
	if remark := remarkOnAge(s, now); remark != "" {
		sentences = append(sentences, remark)
	}
	for i, sentence := range sentences {
		sentences[i] = strings.TrimSuffix(sentence, ".") + "."
	}
	return strings.Join(sentences, " ")
}

// remarkOnAge says what to do about an old image that no refresh would replace, or returns "".
func remarkOnAge(s *api.ImageStanding, now time.Time) string {
	if s.CreatedAt == nil || now.Sub(s.CreatedAt.AsTime()) < oldImageAge {
		return ""
	}
	if s.State == api.ImageBuilt {
		return "It was built more than six months ago, so it may lack patches: " +
			"`orch deploy --refresh SERVICE` builds it on the newest base image"
	}
	// A current image has a reason if its tag has moved on without its platform.
	if s.State == api.ImageCurrent && s.Reason == "" {
		return "It is more than six months old and its tag has no newer image: check whether the tag is still maintained"
	}
	return ""
}

// RefreshAdvice returns a line for each stack that has an outdated image. all is sorted by stack.
func RefreshAdvice(all []*api.ImageStanding) (lines []string) {
	advised := ""
	for _, s := range all {
		if s.State == api.ImageOutdated && s.Stack != advised {
			advised = s.Stack
			lines = append(lines, fmt.Sprintf("To install the newer images, run `orch stack refresh %s`.", s.Stack))
		}
	}
	return lines
}
