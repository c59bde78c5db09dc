package web

import (
	"fmt"
	"strconv"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/web/tree"
)

const (
	// unfoldedSteps is the length up to which a timeline shows every step.
	unfoldedSteps = 10
	// A longer timeline shows a window of windowSteps steps, which starts stepsBeforeFocus before the focal one.
	windowSteps      = 6
	stepsBeforeFocus = 2
)

// rolloutTimeline returns the card with a rollout's steps. A long one shows the steps around the focal one, those that
// failed, and the last; the others are folded.
func rolloutTimeline(steps []rolloutStep, outlook string) *tree.Element {
	last := len(steps) - 1
	windowStart := min(max(focalStep(steps)-stepsBeforeFocus, 0), last-windowSteps)
	isShown := func(i int) bool {
		if len(steps) <= unfoldedSteps || i == last {
			return true
		}
		isInWindow := i >= windowStart && i < windowStart+windowSteps
		return isInWindow || steps[i].State == stepFailed || steps[i].State == stepInterrupted
	}
	var items []*tree.Element
	for i := 0; i < len(steps); {
		end := i + 1
		for !isShown(i) && !isShown(end) { // the last step is always shown, so end stays in range
			end++
		}
		if end == i+1 { // folding a single step would save no room
			items = append(items, steps[i].element())
		} else {
			items = append(items, foldedSteps(steps[i:end]))
		}
		i = end
	}
	if len(steps) == 0 && outlook == "" {
		outlook = "No step has started."
	}
	return card{Title: "Steps", Class: "span-5 timeline"}.element("steps",
		element("timeline", "rollout-steps", nil, items...), rolloutRemark("outlook", outlook))
}

func (s rolloutStep) element() *tree.Element {
	return element("step:"+strconv.Itoa(s.Number), "rollout-step", s)
}

// foldedSteps returns steps behind a summary. The summary is an item of its own, so that a new count doesn't send all
// steps again. For the same reason, the id stays while the rollout advances: a fold of completed steps grows at its
// end, and is named for its first step. The fold of coming steps shrinks at its start, and has a fixed id.
func foldedSteps(steps []rolloutStep) *tree.Element {
	id, noun := fmt.Sprint("fold:", steps[0].Number), "completed step"
	if last := steps[len(steps)-1]; last.State == stepComing {
		id, noun = "fold:coming", "more step"
	}
	return element(id, "rollout-fold", nil,
		element(id+":summary", "rollout-summary", cli.Counted(len(steps), noun)),
		element(id+":steps", "rollout-steps", nil, mapped(steps, rolloutStep.element)...))
}

// rolloutRemark returns a line of small print, or nil if text is empty.
func rolloutRemark(id, text string) *tree.Element {
	if text == "" {
		return nil
	}
	return element(id, "rollout-remark", text)
}
