package clean

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"orch/agent/image"
	"orch/engine/api"
	"orch/internal/wake"
)

func TestMatch(t *testing.T) {
	digest := "@sha256:" + strings.Repeat("1", 64)
	pulled := Entry{ID: "x", Names: []string{"nginx" + digest, "nginx:1"}}
	stored := Entry{Key: "sha256:a", Names: []string{image.Tag("a")}}
	kept := namesOf(&api.ListKeptImagesResponse{
		Ids: []string{"sha256:a"}, Refs: []string{"docker.io/library/nginx:2" + digest},
	})
	for _, tc := range []struct {
		name   string
		entry  Entry
		image  Image
		needed map[string]bool
		want   string // the references to remove
	}{
		{"pulled", pulled, Image{ID: "x", Names: pulled.Names}, nil, "nginx:1 nginx" + digest},
		{"in a release", pulled, Image{ID: "x", Names: pulled.Names}, kept, "kept"},
		{"in a container", pulled, Image{ID: "x", Names: pulled.Names, HasContainer: true}, nil, "kept"},
		{"tagged by a user", pulled, Image{ID: "x", Names: []string{"nginx:1", "nginx:mine"}}, nil, "kept"},
		{"its tag has moved", pulled, Image{ID: "y", Names: []string{"nginx:1"}}, nil, "gone"},
		{"stored, in a release", stored, Image{ID: "x", Names: stored.Names}, kept, "kept"},
		{"stored, tagged", stored, Image{ID: "x", Names: []string{"app:dev", image.Tag("a")}}, nil, image.Tag("a")},
	} {
		got := "gone"
		if found, _ := match([]Entry{tc.entry}, []Image{tc.image}, tc.needed); len(found) > 0 {
			if got = strings.Join(found[0].ownNames(), " "); found[0].kept {
				got = "kept"
			}
		}
		require.Equal(t, tc.want, got, tc.name)
	}
}

func TestNextIsTheOldestThatIsDue(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		now, percent := time.Unix(1e9, 0), rapid.IntRange(78, 82).Draw(t, "percent")
		var all []candidate
		var due []time.Time
		for _, days := range rapid.SliceOf(rapid.IntRange(-1, 9)).Draw(t, "days") {
			c := candidate{Entry: Entry{UsedAt: now.Add(time.Duration(-days) * 24 * time.Hour)}}
			if c.kept = rapid.Bool().Draw(t, "kept"); !c.kept && (days >= 7 || percent >= 80) {
				due = append(due, c.UsedAt)
			}
			all = append(all, c)
		}
		i := next(all, now, float64(percent)/100)
		if require.Equal(t, len(due) == 0, i < 0); i >= 0 {
			require.False(t, all[i].kept)
			require.Equal(t, slices.MinFunc(due, time.Time.Compare), all[i].UsedAt)
		}
	})
}

// node has a Docker in which each image takes 30 % of the disk, if it is small. agent/runtime/docker tests the real
// one.
type node struct {
	Cleaner
	images      []Image
	isSmall     bool
	neighbor    string
	calls       int
	whileAsking func() error
	held        []string // tasks
}

func (n *node) Images(context.Context) ([]Image, string, error) {
	n.calls++
	return slices.Clone(n.images), n.neighbor, nil
}

func (n *node) RemoveImage(_ context.Context, id string, _ []string, isUnused func() bool) error {
	if !isUnused() {
		return ErrInUse
	}
	n.images = slices.DeleteFunc(n.images, func(i Image) bool { return i.ID == id })
	return nil
}

func (n *node) HasEnded(id string) bool { return id != "unreported" }

func (n *node) HoldLog(_ context.Context, id string) error {
	if id == "unreadable" {
		return errors.New("no")
	}
	n.held = append(n.held, id)
	return nil
}

func (n *node) RemoveStopped(_ context.Context, c Container) error {
	if !slices.Contains(n.held, c.Task) {
		panic("a log is lost")
	}
	return nil
}

func (n *node) DiskUse(context.Context) (float64, error) {
	if n.calls++; n.isSmall {
		return 0.3 * float64(len(n.images)), nil
	}
	return 0, nil
}

// The node loads a, b, c and d, a minute apart, and a release needs a.
func TestRun(t *testing.T) {
	const week = 7 * 24 * time.Hour
	for _, tc := range []struct {
		name  string
		set   func(*node)
		after time.Duration
		left  string
	}{
		{"before a week", func(*node) {}, week - time.Hour, "abcd"},
		{"after a week", func(*node) {}, week + time.Hour, "a"},
		{"a full disk", func(n *node) { n.isSmall = true }, time.Minute, "ad"},
		{"a shared Docker", func(n *node) { n.neighbor = "other" }, 2 * week, "abcd"},
		{"no leader", func(n *node) { n.whileAsking = func() error { return errors.New("no") } }, 2 * week, "abcd"},
		{"stopped containers", func(n *node) {
			for i, id := range []string{"ended", "ended", "unreported", "unreadable"} {
				n.images[i].Stopped = []Container{{Task: id}}
			}
		}, 2 * week, "acd"},
		{"two pulls find no space", func(n *node) {
			for _, began := range []time.Duration{0, 0, time.Second} {
				hasRemoved, err := n.MakeRoom(context.Background(), time.Now().Add(began))
				assert.NoError(t, err)
				assert.Equal(t, began == 0, hasRemoved)
			}
		}, time.Minute, "a"},
		{"a task arrives", func(n *node) {
			n.isSmall, n.whileAsking = true, func() error { n.Ledger.Use(image.Tag("b")); return nil }
		}, time.Minute, "ab"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				file, log := filepath.Join(t.TempDir(), "images.json"), slog.New(slog.DiscardHandler)
				n := &node{whileAsking: func() error { return nil }}
				n.Cleaner = Cleaner{Ledger: Open(file, log), Docker: n, Tasks: n, Logger: log}
				n.Kept = func(context.Context) (*api.ListKeptImagesResponse, error) {
					n.calls++
					return &api.ListKeptImagesResponse{Ids: []string{"a"}}, n.whileAsking()
				}
				run := func(d time.Duration) {
					ctx, cancel := context.WithTimeout(t.Context(), d)
					defer cancel()
					n.Run(ctx)
				}
				run(week)
				require.Zero(t, n.calls, "with an empty ledger")
				for _, id := range []string{"a", "b", "c", "d"} {
					n.images = append(n.images, Image{ID: id, Names: []string{image.Tag(id)}})
					n.Ledger.Loaded(id)
					wake.Sleep(t.Context(), time.Minute)
				}
				n.Ledger = Open(file, log) // the agent restarts
				tc.set(n)
				run(tc.after)
				inDocker, inLedger := "", ""
				for _, i := range n.images {
					inDocker += i.ID
				}
				for _, e := range Open(file, log).list() {
					inLedger += e.Key
				}
				require.Equal(t, []string{tc.left, tc.left}, []string{inDocker, inLedger})
			})
		})
	}
}

func TestDamagedLedger(t *testing.T) {
	file := filepath.Join(t.TempDir(), "images.json")
	require.NoError(t, os.WriteFile(file, []byte(`[{"key": "a"}, {"names": 1}]`), 0o600))
	var logged strings.Builder
	require.Empty(t, Open(file, slog.New(slog.NewTextHandler(&logged, nil))).list())
	require.Contains(t, logged.String(), "they won't be removed")
}
