package render

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/verdict"
	"orch/internal/span"
)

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
	if s.Gone {
		sentences = append(sentences, "The registry has deleted the image that runs, so no other node can pull it: "+
			verdict.AdviceForGoneImage(s))
	}
	if s.Reason != "" && s.State == api.ImageUnchecked {
		sentences = append(sentences, "Not checked: "+s.Reason)
	} else if s.Reason != "" {
		sentences = append(sentences, strings.ToUpper(s.Reason[:1])+s.Reason[1:])
	}
	if s.RefreshAt != nil {
		sentences = append(sentences, remarkOnRefresh(s.RefreshAt.AsTime(), now))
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

func remarkOnRefresh(at, now time.Time) string {
	if !at.After(now) {
		return "An automatic refresh is due, and begins after its backups and the refreshes of other stacks"
	}
	return "An automatic refresh is expected at " + at.Local().Format("2006-01-02 15:04 MST")
}

// remarkOnAge says what to do about an old image that no refresh would replace, or returns "".
func remarkOnAge(s *api.ImageStanding, now time.Time) string {
	if !verdict.IsOldImage(s, now) {
		return ""
	}
	if s.State == api.ImageBuilt {
		return "It was built more than six months ago, so it may lack patches: deploy its playbook with --refresh " +
			verdict.ServiceOfImage(s) + " to build it on a newer base"
	}
	return "It is more than six months old and its tag has no newer image: check whether the tag is still maintained"
}

// RefreshAdvice returns a line for each stack that has newer images to install.
func RefreshAdvice(all []*api.ImageStanding) (lines []string) {
	byStack := map[string][]*api.ImageStanding{}
	for _, s := range all {
		byStack[s.Stack] = append(byStack[s.Stack], s)
	}
	for _, stack := range slices.Sorted(maps.Keys(byStack)) {
		if command := verdict.RefreshCommand(byStack[stack]); command != "" {
			lines = append(lines, fmt.Sprintf("To install the newer images, run `%s`.", command))
		}
	}
	return lines
}
