package problem

import (
	"fmt"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/verdict"
	"orch/internal/prose"
	"orch/internal/span"
)

// These findings are all notes: a missing patch is no outage, and a script that runs doctor must not begin to fail
// because a publisher has moved a tag.

const (
	// outdatedNotice is how long a newer image has to be there before webhooks hear of it.
	outdatedNotice = 14 * span.Day
	// uncheckedNotice is how long the checks of a tag have to fail to become a finding.
	uncheckedNotice = 3 * span.Day
)

// examineStandings reports the images that may lack patches, with at most one finding of each code for a stack.
func (ev *Evidence) examineStandings(add func(Finding)) {
	byStack := map[string][]*api.ImageStanding{}
	for _, image := range ev.Standings {
		byStack[image.Stack] = append(byStack[image.Stack], image)
	}
	for _, s := range ev.Stacks {
		if s.Stopped || s.Removed {
			continue // nothing of it runs
		}
		examineGone(s.Stack, byStack[s.Stack], add)
		ev.examineOutdated(s.Stack, byStack[s.Stack], add)
		ev.examineUnchecked(s.Stack, byStack[s.Stack], add)
	}
}

// examineGone reports the images that only the nodes have. Nothing fails until a task has to start on another node.
func examineGone(stack string, images []*api.ImageStanding, add func(Finding)) {
	var texts, advice []string
	for _, image := range images {
		if image.Gone {
			texts = append(texts, fmt.Sprintf("the registry has deleted the image of %s that it runs, so %s can't "+
				"start on a node that lacks it", image.Image, prose.List(image.Services)))
			advice = append(advice, verdict.AdviceForGoneImage(image))
		}
	}
	if len(texts) > 0 {
		add(stackNote(stack, CodeImageGone, texts, strings.Join(advice, "; ")))
	}
}

func (ev *Evidence) examineOutdated(stack string, images []*api.ImageStanding, add func(Finding)) {
	var texts []string
	var longest time.Duration
	needsOperator := false
	for _, image := range images {
		if image.State != api.ImageOutdated {
			continue
		}
		lasted := ev.Now.Sub(image.OutdatedSince.AsTime())
		longest = max(longest, lasted)
		needsOperator = needsOperator || (image.RefreshAt == nil && image.Reason == "")
		texts = append(texts, fmt.Sprintf("%s has had a newer image for %s%s",
			image.Image, span.Coarse(lasted), ev.refreshText(image)))
	}
	if len(texts) == 0 {
		return
	}
	f := stackNote(stack, CodeImageOutdated, texts, outdatedAdvice(stack, images, needsOperator))
	f.hasNoEvent = longest < outdatedNotice
	add(f)
}

func outdatedAdvice(stack string, images []*api.ImageStanding, needsOperator bool) string {
	command := verdict.RefreshCommand(images)
	if command == "" { // the reasons say what to do
		return "`orch image outdated " + stack + "` shows more"
	}
	if needsOperator {
		return "run `" + command + "`"
	}
	return "wait, or run `" + command + "` to install it now"
}

// refreshText returns a clause on when an outdated image is refreshed by itself, or why it isn't. It may be empty.
func (ev *Evidence) refreshText(image *api.ImageStanding) string {
	switch {
	// A refresh that is due has the time of the response, which is a moment after ev.Now.
	case image.RefreshAt != nil && image.RefreshAt.AsTime().Sub(ev.Now) > time.Minute:
		return ", which orch installs in " + span.Coarse(image.RefreshAt.AsTime().Sub(ev.Now))
	case image.RefreshAt != nil:
		return ", which orch installs after its backups and the refreshes of other stacks"
	case image.Reason != "" && image.Automatic:
		return ", and orch starts no refresh, because " + image.Reason
	case image.Reason != "":
		return ", but " + image.Reason
	}
	return ""
}

func (ev *Evidence) examineUnchecked(stack string, images []*api.ImageStanding, add func(Finding)) {
	var texts []string
	for _, image := range images {
		if image.FailingSince == nil {
			continue
		}
		lasted := ev.Now.Sub(image.FailingSince.AsTime())
		if lasted < uncheckedNotice {
			continue
		}
		text := fmt.Sprintf("%s couldn't be checked for newer images for %s", image.Image, span.Coarse(lasted))
		if image.State == api.ImageUnchecked { // an outdated image's reason is in the other note
			text += ": " + image.Reason
		}
		texts = append(texts, text)
	}
	if len(texts) > 0 {
		add(stackNote(stack, CodeImageUnchecked, texts,
			"make sure that the tag still exists, that nodes reach its registry, and that `orch registry ls` has a "+
				"valid login if it needs one"))
	}
}

func stackNote(stack string, code Code, problems []string, advice string) Finding {
	const maxShown = 3
	if len(problems) > maxShown {
		rest := fmt.Sprintf("`orch image outdated %s` lists all %d such images", stack, len(problems))
		problems = append(problems[:maxShown-1], rest)
	}
	f := subject(KindStack, stack).finding(code, strings.Join(problems, "; "), advice)
	f.Severity = Note
	return f
}
