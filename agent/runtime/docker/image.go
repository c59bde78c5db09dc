package docker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"time"

	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/image"

	"orch/agent/session/engines"
	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/bytesize"
)

// ensureImage pulls the image unless this node has it. With the pull policy "always"
// it pulls in any case, unless ref has a digest.
func (r *Runtime) ensureImage(ctx context.Context, stack, ref, pull string, progress func(string)) error {
	if ref == "" {
		return errors.New("a task on runtime docker needs an image")
	}
	unlock, err := r.lockImage(ctx, ref)
	if err != nil {
		return err
	}
	defer unlock()
	r.cfg.Ledger.Use(ref)
	if pull != api.PullAlways || pinned(ref) {
		isNew := !r.hasSeen(ref)
		_, found, err := r.image(ctx, ref)
		if found && isNew {
			r.tag(ctx, ref, nil)
		}
		if found || err != nil {
			return err
		}
		if pull == api.PullNever {
			return fmt.Errorf("image %q is not on this node, and its pull policy is never", ref)
		}
	}
	r.forgetImage(ref)
	pulled := r.recordPull(ctx, ref)
	login, err := r.pull(ctx, stack, ref, progress)
	if err != nil {
		return fmt.Errorf("cannot pull image %q: %w", ref, r.plain(err))
	}
	pulled()
	r.tag(ctx, ref, &login)
	_, _, err = r.image(ctx, ref)
	return err
}

// image returns what an image declares, by its name or id, and whether this node has it.
func (r *Runtime) image(ctx context.Context, ref string) (declared, bool, error) {
	r.mu.Lock()
	is, seen := r.images[ref]
	r.mu.Unlock()
	if seen {
		return is, true, nil
	}
	info, err := r.docker.ImageInspect(ctx, ref)
	if absent(err) {
		return declared{}, false, nil
	}
	if err != nil {
		return declared{}, false, r.plain(err)
	}
	is = declaredBy(info)
	r.mu.Lock()
	r.images[ref] = is
	r.mu.Unlock()
	return is, true, nil
}

func (r *Runtime) hasSeen(ref string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, seen := r.images[ref]
	return seen
}

func (r *Runtime) forgetImage(ref string) {
	r.mu.Lock()
	delete(r.images, ref)
	r.mu.Unlock()
}

// pull pulls an image for a stack, and returns the login that it used.
func (r *Runtime) pull(ctx context.Context, stack, ref string, progress func(string)) (login, error) {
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
	progress("pulling " + ref)
	body, err := r.docker.ImagePull(ctx, ref, image.PullOptions{RegistryAuth: header})
	if err == nil {
		defer body.Close()
		err = readPull(body, ref, time.Now, progress)
	}
	if err != nil {
		denied := isDenied(err) || deniedPull.MatchString(err.Error())
		err = login.explain(r.plain(err), denied)
		if _, isOutage := errors.AsType[engines.Failures](login.unused); denied && isOutage {
			err = task.OfHost(err) // with the cluster's login, the pull may succeed
		}
	}
	return login, err
}

// deniedPull matches the refusals that Docker reports as a missing image or as its own failure.
var deniedPull = regexp.MustCompile(`pull access denied|no basic auth credentials|unauthorized: |401 Unauthorized`)

// readPull reads Docker's stream of progress messages to its end, and reports the
// download's progress at most twice a second.
func readPull(body io.Reader, ref string, now func() time.Time, progress func(string)) error {
	type amount struct{ done, total int64 }
	layers := map[string]amount{}
	var reported time.Time
	for dec := json.NewDecoder(body); ; {
		var m struct {
			ID, Status, Error string
			ProgressDetail    struct{ Current, Total int64 }
		}
		if err := dec.Decode(&m); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		switch {
		case m.Error != "":
			return errors.New(m.Error)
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
		if all.total > 0 && now().Sub(reported) >= 500*time.Millisecond {
			reported = now()
			progress(fmt.Sprintf("pulling %s: %s", ref, bytesize.Progress(all.done, all.total)))
		}
	}
}
