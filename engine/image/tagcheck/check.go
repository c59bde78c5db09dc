package tagcheck

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/image/tags"
)

const (
	maxRetryAfter    = 24 * time.Hour // a longer Retry-After would switch a registry's checks off unnoticed
	maxProblemLength = 1000           // bytes of a node's problem that are stored
)

// Query is what a check wants to know from a node.
type Query struct {
	Kind  string     // as in api.TagQuery
	Image string     // likewise
	Uses  []tags.Use // on whose behalf it asks; any of their nodes may answer
}

// Ask has a node answer a query. An error means that no node could be asked, and says why.
type Ask func(Query) (*api.TagAnswer, error)

// knowledge is what checks have learned about the tag's current image and the running ones, by digest. An image never
// changes, so none of it is asked twice. A check builds new maps instead of changing these.
type knowledge struct {
	platforms map[string]map[string]string
	dates     map[string]time.Time // zero: the image doesn't say
}

// Check is one check of a tag. It may run on any goroutine.
type Check struct {
	target
	row   *api.Tag // nil: there is none
	known knowledge
	track *track // only identifies the schedule's memory of the tag
}

// Result is how a check has ended.
type Result struct {
	check      Check
	current    string // the digest that the tag points to
	problem    string // "": it has succeeded
	isUnasked  bool   // the problem is that no node could be asked
	retryAfter time.Duration
	known      knowledge
	isGone     map[string]bool // by the digests of the running images that the registry has answered for
}

// Run sends the queries of a check, one after the other.
func (c Check) Run(ask Ask) Result {
	r := c.followTag(ask)
	// A registry that has deleted the tag has answered, and may have deleted its image too.
	if r.problem == "" || r.problem == tagIsAbsent {
		r.askWhichAreGone(ask)
	}
	return r
}

const tagIsAbsent = "the registry no longer has the tag"

// askWhichAreGone finds out whether the registry still has the running images that the tag has left. Cleanup policies
// delete those, which only shows once another node has to pull one, as after a failure.
func (r *Result) askWhichAreGone(ask Ask) {
	r.isGone = map[string]bool{}
	uses := r.check.uses
	for _, running := range r.check.running {
		if running.Digest == r.current {
			r.isGone[running.Digest] = false
			continue
		}
		head, err := ask(Query{Kind: api.TagHead, Image: uses[0].Tag + "@" + running.Digest, Uses: uses})
		if err != nil {
			return
		}
		if !head.Absent && head.Digest == "" { // what is known of the tag still holds, so the check hasn't failed
			r.retryAfter = min(head.RetryAfter.AsDuration(), maxRetryAfter)
			return
		}
		r.isGone[running.Digest] = head.Absent
	}
}

// followTag finds out where the tag points, and the platforms of the images that its row lacks.
func (c Check) followTag(ask Ask) Result {
	r := Result{check: c, known: knowledge{platforms: c.known.platforms, dates: c.askDates(ask)}}
	tag := c.uses[0].Tag
	head, err := ask(Query{Kind: api.TagHead, Image: tag, Uses: c.uses})
	if err != nil || head.Digest == "" {
		return r.failed(head, err, tagIsAbsent)
	}
	r.current = head.Digest

	r.known.platforms = map[string]map[string]string{}
	for digest, platforms := range c.known.platforms {
		if digest == r.current || c.runs(digest) {
			r.known.platforms[digest] = platforms
		}
	}
	for _, digest := range tags.Unknown(c.row, c.running, r.current) {
		if _, isKnown := r.known.platforms[digest]; isKnown {
			continue
		}
		index, err := ask(Query{Kind: api.TagPlatforms, Image: tag + "@" + digest, Uses: c.uses})
		// Some registries delete an image as soon as its tag has moved on.
		if index.GetAbsent() && digest != r.current {
			r.known.platforms[digest] = nil
			continue
		}
		if err != nil || index.Absent || index.Problem != "" {
			return r.failed(index, err, "the registry doesn't have the image that the tag points to")
		}
		r.known.platforms[digest] = index.Platforms
	}
	return r
}

// failed returns the result of a check that has ended with an answer, or with the error of Ask.
func (r Result) failed(a *api.TagAnswer, err error, ifAbsent string) Result {
	if err != nil {
		r.problem = err.Error()
		r.isUnasked = true
		return r
	}
	r.problem = cmp.Or(a.Problem, "the node has sent no result")
	if a.Absent {
		r.problem = ifAbsent
	}
	r.problem = strings.ToValidUTF8(r.problem[:min(len(r.problem), maxProblemLength)], "")
	r.retryAfter = min(a.RetryAfter.AsDuration(), maxRetryAfter)
	return r
}

// askDates returns when the running images were made, as far as nodes have them. That needs no registry.
func (c Check) askDates(ask Ask) map[string]time.Time {
	dates := map[string]time.Time{}
	for _, r := range c.running {
		if date, isKnown := c.known.dates[r.Digest]; isKnown {
			dates[r.Digest] = date
			continue
		}
		uses := slices.DeleteFunc(slices.Clone(c.uses), func(u tags.Use) bool { return u.Digest != r.Digest })
		a, err := ask(Query{Kind: api.TagCreated, Image: uses[0].Image(), Uses: uses})
		if err != nil || a.Absent || a.Problem != "" {
			continue // the next check asks again
		}
		dates[r.Digest] = timeOf(a.CreatedAt)
	}
	return dates
}
