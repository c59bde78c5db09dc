package status_test

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/simulate/simtest"
)

// An image keeps data where its service mounts nothing.
func TestUnkeptData(t *testing.T) {
	w := simtest.New()
	if err := w.NodeUp(&api.Node{Id: "a"}); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{web(1)}}, "run"); err != nil {
		t.Fatal(err)
	}
	if err := w.Advance(time.Second); err != nil {
		t.Fatal(err)
	}
	st := proto.CloneOf(w.State.View().Task("app/web.1#1").Status)
	st.ImageVolumes = []string{"/cache", "/data"}
	reports := &api.Reports{Reports: []*api.ReportStatus{{NodeId: "a", Statuses: []*api.TaskStatus{st}}}}
	if _, err := w.Propose(&api.Command{Kind: &api.Command_Reports{Reports: reports}}); err != nil {
		t.Fatal(err)
	}
	const want = "its image's data in /cache and /data is deleted with each task, until a deployment that changes " +
		"the service copies it into a volume"
	if s := status.Stack(w.State.View(), "app", w.Now).Services[0]; s.Warning != want || !s.Converged {
		t.Errorf("%q, converged %t; want %q", s.Warning, s.Converged, want)
	}
}

// Each node has an image of the same name that was built there and is in no registry.
func TestDifferentImagesOfOneName(t *testing.T) {
	const pinned = "v1@sha256:0123"
	for name, c := range map[string]struct {
		image string
		arch  string    // of the second node
		ids   [2]string // a third character is the image's content
		want  string
	}{
		"the same": {"v1", "amd64", [2]string{"1a", "1a"}, ""},
		"different": {"v1", "amd64", [2]string{"1a", "2b"}, "its tasks run different images named v1: 1a on a; " +
			"2b on b; push it to a registry, or load the same one on each node and run `orch service restart app/web`"},
		"different content": {"v1", "amd64", [2]string{"1ax", "2by"}, "its tasks run different images named v1: " +
			"1a on a; 2b on b; push it to a registry, or load the same one on each node and run " +
			"`orch service restart app/web`"},
		"different stores":     {"v1", "amd64", [2]string{"1ax", "2bx"}, ""},
		"during an upgrade":    {"v1", "amd64", [2]string{"1ax", "1a"}, ""},
		"other architectures":  {"v1", "arm64", [2]string{"1a", "2b"}, ""},
		"a digest says enough": {pinned, "amd64", [2]string{"1a", "2b"}, ""},
		"an older agent":       {"v1", "amd64", [2]string{"1a", ""}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			w := simtest.New()
			for id, arch := range map[string]string{"a": "amd64", "b": c.arch} {
				facts := &api.NodeFacts{Arch: arch, CpusMilli: 8000, Memory: 16 << 30}
				if err := w.NodeUp(&api.Node{Id: id, Name: id, Facts: facts}); err != nil {
					t.Fatal(err)
				}
			}
			svc := web(2)
			svc.Task.Image = c.image
			if _, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{svc}}, "run"); err != nil {
				t.Fatal(err)
			}
			if err := w.Advance(time.Second); err != nil {
				t.Fatal(err)
			}
			for _, task := range w.State.View().TasksOf("app/web") {
				st := proto.CloneOf(task.Status)
				if st.ImageId = c.ids[task.NodeId[0]-'a']; len(st.ImageId) > 2 {
					st.ImageId, st.ImageContent = st.ImageId[:2], uint64(st.ImageId[2])
				}
				reports := &api.Reports{Reports: []*api.ReportStatus{
					{NodeId: task.NodeId, Statuses: []*api.TaskStatus{st}},
				}}
				if _, err := w.Propose(&api.Command{Kind: &api.Command_Reports{Reports: reports}}); err != nil {
					t.Fatal(err)
				}
			}
			if s := status.Stack(w.State.View(), "app", w.Now).Services[0]; s.Warning != c.want || !s.Converged {
				t.Errorf("%q, converged %t; want %q", s.Warning, s.Converged, c.want)
			}
		})
	}
}
