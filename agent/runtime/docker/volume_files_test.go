package docker_test

import (
	"regexp"
	"testing"

	"orch/agent/runtime/taskfiles"
	"orch/engine/api"
)

// read returns the owner and the content of the file a in the volume "data", for a task that has it with some files.
func (s *shelf) read(user string, readOnly bool, content string) string {
	files := []*api.FileRef{{Path: "a", Mode: 0o644, Content: []byte(content)}}
	t := s.task(s.stack, &api.VolumeSpec{Name: "data", Files: files})
	t.Spec.User, t.Spec.Mounts[0].ReadOnly = user, readOnly
	t.Spec.Entrypoint = []string{"/prog", "stat=/data/a", "cat=/data/a"}
	return fileSystem.ReplaceAllString(output(s.T, s.rt, t), " ")
}

var fileSystem = regexp.MustCompile(` fs=[0-9a-f]+`)

func TestAFillThatWasInterruptedIsRepeated(t *testing.T) {
	s := newShelf(t)
	s.create("orch-unfilled-"+taskfiles.FolderName(s.name), nil)
	s.create(s.name, map[string]string{"orch.cluster": s.stack, "orch.volume": s.stack + "/data", "orch.files": "true"})
	for _, content := range []string{"one", "two"} {
		if got, want := s.read("70", false, content), "mode=644 uid=70 one"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestTheFilesOfAVolumeBelongToItsFirstWriter(t *testing.T) {
	s := newShelf(t)
	if got, want := s.read("0", true, "one"), "mode=644 uid=0 one"; got != want {
		t.Errorf("the reader got %q, want %q", got, want)
	}
	if got, want := s.read("70", false, "one"), "mode=644 uid=70 one"; got != want {
		t.Errorf("the writer got %q, want %q", got, want)
	}
}

func TestChangesOfOthersAreNotOverwritten(t *testing.T) {
	s := newShelf(t)
	s.read("0", true, "one")
	if got, want := s.read("0", true, "two"), "mode=644 uid=0 one"; got != want {
		t.Errorf("the second reader got %q, want %q", got, want)
	}
	other := s.task(s.stack, &api.VolumeSpec{Name: s.name, External: true})
	other.Spec.Entrypoint = []string{"/prog", "write=/data/a", "cat=/data/a"}
	output(t, s.rt, other)
	for _, readOnly := range []bool{true, false, false} {
		if got, want := s.read("70", readOnly, "one"), "mode=644 uid=0 kept"; got != want {
			t.Errorf("read-only %t: got %q, want %q", readOnly, got, want)
		}
	}
}
