package simulate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/image/refresh"
	"orch/engine/image/tags"
	"orch/engine/spec"
	"orch/engine/state"
)

// Push is a new image under a tag.
type Push struct {
	Tag   string
	After time.Duration // the start of the release
	IsBad bool          // its tasks crash before they are ready
}

// PlayedRefresh is an automatic refresh during a Play.
type PlayedRefresh struct {
	At       time.Duration // since the played release began
	Services []string      // those that it changes, sorted
	Backups  []string      // names of the volumes that were backed up for it
	Outcome  string        // as in Played

	release uint64
}

// PinTags gives the tags in both releases their digests, as a deployment does, and sorts the pushes. Call it once.
func (p *Play) PinTags() {
	slices.SortStableFunc(p.Pushes, func(a, b Push) int { return cmp.Compare(a.After, b.After) })
	for _, source := range []*Source{&p.Before, &p.After} {
		source.Spec = proto.CloneOf(source.Spec)
		for _, program := range spec.Programs(source.Spec).Services {
			if spec.HasMutableTag(program.Task) {
				program.Task.Image += "@" + Digest(program.Task.Image)
			}
		}
	}
}

// openRegistry fills the registry with the images of the played release, and adds the targets of its backups.
func (r *playRun) openRegistry() error {
	if len(r.play.Pushes) == 0 {
		return nil
	}
	for _, program := range spec.Programs(r.play.After.Spec).Services {
		if tag, digest, isPinned := strings.Cut(program.Task.Image, "@"); isPinned {
			r.push(tag, digest)
		}
	}
	for _, vol := range r.play.After.Spec.Volumes {
		if target := vol.Backup.GetTarget(); target != "" && r.world.State.View().BackupTarget(target) == nil {
			if err := r.world.AddTarget(target, 24*time.Hour); err != nil {
				return err
			}
		}
	}
	return nil
}

// push pushes an image whose only manifest differs from that of all others.
func (r *playRun) push(tag, digest string) {
	r.world.Push(tag, digest, map[string]string{"linux/amd64": digest})
}

// pushImages pushes the Play's images whose time has come. nextDue is zero if none is left.
func (r *playRun) pushImages() (nextDue time.Time) {
	for ; r.pushesMade < len(r.play.Pushes); r.pushesMade++ {
		push := r.play.Pushes[r.pushesMade]
		if due := r.started.Add(push.After); due.After(r.world.Now) {
			return due
		}
		digest := Digest(fmt.Sprint("push ", r.pushesMade))
		r.push(push.Tag, digest)
		if push.IsBad {
			r.world.Break(push.Tag+"@"+digest, crashedMessage, -1, -1)
		}
	}
	return time.Time{}
}

func (r *playRun) isWatchingPushes() bool { return r.isWatching() && len(r.play.Pushes) > 0 }

// noteRefresh records the start or the progress of an automatic refresh of the played stack.
func (r *recorder) noteRefresh(d state.Delta) {
	rel, _ := d.After.(*api.Release)
	if !rel.GetRefresh().GetAutomatic() || rel.Stack != r.play.After.Spec.Name {
		return
	}
	if d.Before == nil {
		played := &PlayedRefresh{At: r.world.Now.Sub(r.result.started), release: rel.Number}
		for _, step := range rel.Steps {
			played.Services = append(played.Services, step.Service)
		}
		slices.Sort(played.Services)
		for _, b := range rel.Refresh.Backups {
			played.Backups = append(played.Backups, strings.TrimPrefix(b.Volume, api.VolumeID(rel.Stack, "")))
		}
		r.result.Refreshes = append(r.result.Refreshes, played)
	}
	for _, played := range r.result.Refreshes {
		if played.release == rel.Number {
			played.Outcome = cmp.Or(rel.Outcome, "under_way")
		}
	}
}

// explainOutdated records for each service why no refresh is expected for an image that is outdated at the end.
func (r *playRun) explainOutdated(played *Played) {
	if len(r.play.Pushes) == 0 {
		return
	}
	v := r.world.State.View()
	for _, u := range tags.Uses(v, r.play.After.Spec.Name) {
		at, whyNot := refresh.Outlook(v, u, r.world.Now)
		isOutdated := len(tags.Newer(v.Tag(tags.RowID(v, u)), u.Digest, tags.Platforms(v, u))) > 0
		if isOutdated && at.IsZero() {
			whyNot = cmp.Or(whyNot, "no service with this image has refresh()")
		}
		for _, program := range u.Programs {
			name, _, _ := strings.Cut(program.Name, "/") // a sidecar counts for its service
			if s := played.Services[name]; s != nil {
				s.NotRefreshed = cmp.Or(s.NotRefreshed, whyNot)
			}
		}
	}
}
