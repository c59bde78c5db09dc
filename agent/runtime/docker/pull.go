package docker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/image"

	"orch/agent/session/engines"
	"orch/agent/task"
	"orch/internal/bytesize"
	"orch/internal/wake"
)

const (
	// maxPullAttempts is how often a pull may stall or hit a rate limit before it fails.
	maxPullAttempts = 3
	// pullRetryDelay lets Docker drop a stalled download, which the next attempt would join otherwise. It is also
	// the wait after a 429, because Docker doesn't pass on Retry-After.
	pullRetryDelay = time.Second
)

// pull pulls an image for a stack, and returns the login that it used.
func (r *Runtime) pull(ctx context.Context, stack, ref string, progress func(string)) (login, error) {
	text := "pulling " + ref
	for attempt := 1; ; attempt++ {
		login, err := r.pullOnce(ctx, stack, ref, func(amount string) { progress(text + amount) })
		var advice string
		switch {
		case errors.Is(err, errStalled):
			text = fmt.Sprintf("pulling %s again after it stalled", ref)
			advice = "check the registry, and this node's connection to it"
		case isRateLimit(err):
			text = fmt.Sprintf("pulling %s again after a rate limit", ref)
			advice = "wait until the registry's rate limit has ended"
		default:
			return login, err
		}
		if attempt == maxPullAttempts {
			return login, fmt.Errorf("%w; it was tried %d times: %s", err, attempt, advice)
		}
		r.log.Warn("pulling an image again", "image", ref, "error", err)
		if !wake.Sleep(ctx, pullRetryDelay) {
			return login, ctx.Err()
		}
	}
}

func (r *Runtime) pullOnce(ctx context.Context, stack, ref string, progress func(amount string)) (login, error) {
	named, err := reference.ParseNormalizedNamed(ref)
	if err != nil {
		return login{}, fmt.Errorf("invalid image name: %w", err)
	}
	login, err := r.pullLogin(ctx, reference.Domain(named), stack)
	if err != nil {
		return login, err
	}
	header, err := login.header()
	if err != nil {
		return login, err
	}
	progress("")
	err = r.pulls.watch(ctx, func(ctx context.Context, note func(pullMessage)) error {
		body, err := r.docker().ImagePull(ctx, ref, image.PullOptions{RegistryAuth: header})
		if err != nil {
			return err
		}
		defer body.Close()
		return readPull(body, note, progress)
	})
	if hasDigest(ref) && isUnknownManifest(err) {
		return login, fmt.Errorf("%w; the registry doesn't have this digest, and may have deleted it after its tag "+
			"moved: push that image again, or make sure that the tag has a working image and run "+
			"`orch stack refresh %s`; if the playbook names the digest, deploy another one",
			r.explainPull(err, login), stack)
	}
	if err != nil {
		return login, r.explainPull(err, login)
	}
	return login, nil
}

// explainPull adds advice to the error of a pull, and marks it if it isn't the task's fault.
func (r *Runtime) explainPull(err error, login login) error {
	isRefused := isRefusal(err)
	err = login.explain(r.plain(err))
	_, wereEnginesDown := errors.AsType[engines.Failures](login.fallbackReason)
	if isRefused && wereEnginesDown {
		return task.OfHost(err) // once the node gets the cluster's login, the pull may succeed
	}
	return err
}

// streamError is the part of a message in Docker's response to a pull or a load that reports a failure.
type streamError struct {
	ErrorDetail struct{ Message string }
	Error       string // deprecated since version 1.48 of the API
}

// failure returns the text of the error, or "" if the message reports none.
func (e streamError) failure() string { return cmp.Or(e.ErrorDetail.Message, e.Error) }

// pullMessage is a message in Docker's response to a pull.
type pullMessage struct {
	streamError
	ID, Status     string
	ProgressDetail struct{ Current, Total int64 }
}

// readPull passes all of Docker's messages to note, and reports the download's progress at most twice a second.
func readPull(body io.Reader, note func(pullMessage), progress func(amount string)) error {
	type amount struct{ done, total int64 }
	layers := map[string]amount{}
	var reported time.Time
	for dec := json.NewDecoder(body); ; {
		var m pullMessage
		if err := dec.Decode(&m); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		note(m)
		switch {
		case m.failure() != "":
			return errors.New(m.failure())
		case m.Status == "Downloading" && m.ProgressDetail.Total > 0:
			layers[m.ID] = amount{m.ProgressDetail.Current, m.ProgressDetail.Total}
		case m.Status == "Download complete":
			layers[m.ID] = amount{layers[m.ID].total, layers[m.ID].total}
		}
		var all amount
		for _, l := range layers {
			all.done += l.done
			all.total += l.total
		}
		if all.total > 0 && time.Since(reported) >= 500*time.Millisecond {
			reported = time.Now()
			progress(": " + bytesize.Progress(all.done, all.total))
		}
	}
}
