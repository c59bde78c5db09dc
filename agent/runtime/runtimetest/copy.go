package runtimetest

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"orch/agent/task"
	"orch/agent/tunnel/taskcopy"
	"orch/engine/api"
)

// copyStep runs a step of `orch cp` in a task, and returns its output.
func (s *suite) copyStep(ctx context.Context, id string, step *api.TunnelCopy, in io.ReadCloser) ([]byte, error) {
	var out bytes.Buffer
	exit, err := s.rt.Exec(ctx, id, &task.Command{
		Argv: []string{"no-tar"}, Copy: step, Stdin: in, Stdout: &out, Stderr: io.Discard,
	})
	if err == nil && exit != 0 {
		err = fmt.Errorf("exit code %d", exit)
	}
	return out.Bytes(), err
}

// packed returns the entries of a task's archive of a path, with their owners.
func (s *suite) packed(id, path string, follow bool) string {
	s.Helper()
	step := &api.TunnelCopy{Step: api.TunnelCopy_STEP_PACK, Path: path, FollowLink: follow}
	archive, err := s.copyStep(s.Context(), id, step, nil)
	s.check(err)
	var all []string
	for r := tar.NewReader(bytes.NewReader(archive)); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return strings.Join(all, ", ")
		}
		s.check(err)
		text, err := io.ReadAll(r)
		s.check(err)
		all = append(all, fmt.Sprintf("%s=%s%s of %d", h.Name, text, h.Linkname, h.Uid))
	}
}

// siteArchive returns an archive of a folder with a file and a link to it, which belong to user 4321.
func (s *suite) siteArchive(text string) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	s.check(w.WriteHeader(&tar.Header{Name: "site/", Typeflag: tar.TypeDir, Mode: 0o755, Uid: 4321}))
	s.check(w.WriteHeader(&tar.Header{Name: "site/file", Size: int64(len(text)), Mode: 0o600, Uid: 4321}))
	_, err := io.WriteString(w, text)
	s.check(err)
	s.check(w.WriteHeader(&tar.Header{Name: "site/link", Typeflag: tar.TypeSymlink, Linkname: "file", Uid: 4321}))
	s.check(w.Close())
	return b.Bytes()
}

// copies copies files to a task and from it. The image has neither tar nor test.
func copies(s *suite) {
	t, user := s.task("wait"), os.Geteuid()
	if s.f.Image != "" {
		user = 1234
		t.Spec.User = "1234:1235"
		t.Spec.Workdir = "/work"
	}
	s.start(t)
	s.ready(t.ID, "ready")
	unpack := &api.TunnelCopy{Step: api.TunnelCopy_STEP_UNPACK, Path: "."}
	_, err := s.copyStep(s.Context(), t.ID, unpack, io.NopCloser(bytes.NewReader(s.siteArchive("old"))))
	s.check(err)
	_, out, err := s.exec(s.Context(), t.ID, "cat=site/link")
	s.check(err)
	s.want("what the task reads", strings.TrimSpace(out), "old")

	// The operator's connection ends in the middle.
	ctx, cancel := context.WithCancel(s.Context())
	r, w := io.Pipe()
	long := s.siteArchive(strings.Repeat("new", 1<<20))
	go func() {
		defer cancel()
		_, _ = w.Write(long[:len(long)/2]) // it returns once the task's side has read it
		w.CloseWithError(io.ErrClosedPipe)
	}()
	if _, err := s.copyStep(ctx, t.ID, unpack, r); err == nil {
		s.Error("half an archive was accepted")
	}
	of := func(text string) string { return strings.ReplaceAll(text, "USER", fmt.Sprint(user)) }
	s.want("the folder", s.packed(t.ID, "site", false),
		of("./site/= of USER, ./site/file=old of USER, ./site/link=file of USER"))
	s.want("its contents", s.packed(t.ID, "site/.", false), of("./= of USER, ./file=old of USER, ./link=file of USER"))
	s.want("the link", s.packed(t.ID, "site/link", false), of("./link=file of USER"))
	s.want("its target", s.packed(t.ID, "site/link", true), of("./link=old of USER"))
	for path, kind := range map[string]taskcopy.Kind{
		"site": taskcopy.Folder, "site/link": taskcopy.File, "site/none": taskcopy.Missing,
	} {
		out, err := s.copyStep(s.Context(), t.ID, &api.TunnelCopy{Step: api.TunnelCopy_STEP_STAT, Path: path}, nil)
		if err != nil || !bytes.Contains(out, []byte(`"kind":"`+kind)) {
			s.Errorf("%s: %s, %v", path, out, err)
		}
	}
	if s.f.Image != "" || user == 0 {
		unpack.KeepOwners = true
		_, err := s.copyStep(s.Context(), t.ID, unpack, io.NopCloser(bytes.NewReader(s.siteArchive("new"))))
		s.check(err)
		s.want("with its owner", s.packed(t.ID, "site/file", false), "./file=new of 4321")
	}
}
