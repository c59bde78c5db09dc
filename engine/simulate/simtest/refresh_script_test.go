package simtest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/image/refresh"
	"orch/engine/image/tags"
	"orch/engine/simulate"
	"orch/engine/spec"
	"orch/engine/state"
)

const refreshTime = "Mon Jan 2 15:04"

// refreshCommand runs the commands of transcripts that are about tags and refreshes. An image is TAG@NAME, where the
// name stands for a digest.
func (s *session) refreshCommand(t *testing.T, d *datadriven.TestData, arg func(int) string) error {
	switch d.Cmd {
	case "push": // image=IMAGE [bad] [amd64=MANIFEST|none] [arm64=MANIFEST|none]
		s.push(t, d)
	case "registry-fault": // message=...; without a message it ends
		message := ""
		d.MaybeScanArgs(t, "message", &message)
		s.RegistryFault(message)
	case "tag-checks": // INTERVAL
		set := &api.SetCluster{TagCheckInterval: simulate.Duration(duration(t, arg(0)))}
		_, err := s.Propose(&api.Command{Kind: &api.Command_SetCluster{SetCluster: set}})
		return err
	case "refuse-drafts": // of this stack; without one, of none
		refused := ""
		if len(d.CmdArgs) > 0 {
			refused = arg(0)
		}
		s.DraftRefresh = func(step *refresh.Step) (*api.Command, error) {
			if step.Stack == refused {
				fmt.Fprintf(&s.out, "^ %s %s: the draft is refused\n", s.Now.Format(refreshTime), step.Stack)
				return nil, errors.New("it has no grant")
			}
			return draftRefresh(s.World, &plainImages{}, step)
		}
	case "wait": // like tick, with only the lines about refreshes and the backups that they request
		err := s.Advance(duration(t, arg(0)))
		lines := slices.Collect(strings.Lines(s.out.String()))
		s.out.Reset()
		for _, line := range lines {
			if strings.HasPrefix(line, "^") {
				s.out.WriteString(line)
			}
		}
		return err
	case "outlook":
		s.showOutlook()
	default:
		t.Fatalf("%s: unknown command %s", d.Pos, d.Cmd)
	}
	return nil
}

func (s *session) push(t *testing.T, d *datadriven.TestData) {
	var named string
	d.ScanArgs(t, "image", &named)
	image := s.image(named)
	tag, digest, _ := strings.Cut(image, "@")
	platforms := map[string]string{}
	for _, arch := range []string{"amd64", "arm64"} {
		_, manifest, _ := strings.Cut(named, "@")
		d.MaybeScanArgs(t, arch, &manifest)
		if manifest != "none" {
			platforms["linux/"+arch] = simulate.Digest(manifest + arch)
		}
	}
	s.Push(tag, digest, platforms)
	if d.HasArg("bad") {
		s.Break(image, "exited with code 1", -1, -1)
	}
	if s.DraftRefresh == nil {
		s.DraftRefresh = func(step *refresh.Step) (*api.Command, error) {
			return draftRefresh(s.World, &plainImages{}, step)
		}
	}
}

// plainImages are nodes that say of each image that it declares nothing.
type plainImages struct {
	described int // how often they were asked to read that from the registry
}

func (n *plainImages) Ask(_ context.Context, _ string, query *api.Ask) (*api.Answer, error) {
	if !query.GetImage().GetDescribe() {
		return nil, errors.New("these nodes only describe images")
	}
	if query.GetImage().LocalOnly {
		return &api.Answer{Image: &api.ImageDigest{}}, nil // no node has pulled the new image yet
	}
	n.described++
	return &api.Answer{Image: &api.ImageDigest{Described: true}}, nil
}

func (*plainImages) AwaitConnected(context.Context, string) bool { return true }

// noChanges is the watcher of a world, which stands still during a draft.
type noChanges struct{}

func (noChanges) Wake() <-chan struct{}        { return nil }
func (noChanges) Take() ([]state.Change, bool) { return nil, false }
func (noChanges) Stop()                        {}

// draftRefresh drafts a release as the leader's loop does.
func draftRefresh(w *simulate.World, nodes *plainImages, step *refresh.Step) (*api.Command, error) {
	b := draft.Builder{View: w.State.View, Nodes: nodes, Watch: func() draft.Watcher { return noChanges{} }}
	options := draft.RefreshOptions{Images: step.Images, Record: step.Record}
	d, err := b.Refresh(context.Background(), step.Stack, options)
	if err != nil {
		return nil, err
	}
	return d.Command(refresh.By), nil
}

// image returns an image with the digest that its name stands for, if it has one.
func (s *session) image(text string) string {
	tag, name, isNamed := strings.Cut(text, "@")
	if !isNamed {
		return text
	}
	s.images = append(s.images, name)
	return tag + "@" + simulate.Digest(name)
}

// nameImages replaces the digests in a text by their names.
func (s *session) nameImages(text string) string {
	for _, name := range s.images {
		text = strings.ReplaceAll(text, simulate.Digest(name), name)
	}
	return text
}

// describeRefresh prints the start and the end of automatic refreshes, and of their backups.
func (s *session) describeRefresh(d state.Delta) {
	say := func(format string, args ...any) {
		fmt.Fprintf(&s.out, "^ %s %s\n", s.Now.Format(refreshTime), fmt.Sprintf(format, args...))
	}
	switch after := d.After.(type) {
	case *api.BackupRun:
		before, _ := d.Before.(*api.BackupRun)
		if after.By == refresh.By && before == nil {
			say("backup of %s is requested", after.Subject)
		} else if after.By == refresh.By && before.Outcome != after.Outcome {
			say("backup of %s: %s", after.Subject, after.Outcome)
		}
	case *api.Release:
		before, _ := d.Before.(*api.Release)
		if after.Refresh.GetAutomatic() && before == nil {
			say("%s: release %d has %s", after.Stack, after.Number, s.contentOfRefresh(after))
		}
		if after.Refresh.GetAutomatic() && before.GetOutcome() != after.Outcome {
			say("%s: release %d: %s", after.Stack, after.Number, after.Outcome)
		}
	}
}

func (s *session) contentOfRefresh(r *api.Release) string {
	var parts []string
	for _, program := range spec.Programs(r.Spec).Services {
		parts = append(parts, program.Name+"="+program.Task.Image)
	}
	for _, b := range r.Refresh.Backups {
		taken := s.State.View().Backup(b.Volume, b.Id).TakenAt.AsTime()
		parts = append(parts, fmt.Sprintf("the backup of %s from %s", b.Volume, taken.Format("15:04")))
	}
	return strings.Join(parts, ", ")
}

func (s *session) showOutlook() {
	v := s.State.View()
	for _, st := range v.Stacks() {
		for _, u := range tags.Uses(v, st.Name) {
			at, text := refresh.Outlook(v, u, s.Now)
			if !at.IsZero() {
				text += "expected " + at.Format(refreshTime)
			}
			if text != "" {
				fmt.Fprintf(&s.out, "%s %s: %s\n", st.Name, u.Image(), text)
			}
		}
		if why := s.RefreshRefusal(st.Name); why != "" {
			fmt.Fprintf(&s.out, "%s: %s\n", st.Name, why)
		}
	}
}
