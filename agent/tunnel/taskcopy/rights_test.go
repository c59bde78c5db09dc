package taskcopy

import (
	"archive/tar"
	"bytes"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"

	"orch/internal/testneed"
)

func archiveOf(t *testing.T, entries ...tar.Header) io.Reader {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, h := range entries {
		must(t, w.WriteHeader(&h))
	}
	must(t, w.Close())
	return &archive
}

// containerUser returns a user, and a folder of root in which "home" and the links in it are that user's.
func containerUser(t *testing.T) (*Owner, string) {
	testneed.Root(t)
	dir := folder(t, "etc/ etc/passwd=old home/ home/f=old home/etc>../etc home/new>../etc/new home/self>. link>etc")
	for _, name := range []string{"", "etc", "new", "self"} {
		must(t, os.Lchown(dir+"/home/"+name, 1234, 1235))
	}
	return &Owner{1234, 1235}, dir
}

func TestAReplacedFileOfRootIsNotGivenAway(t *testing.T) {
	user, dir := containerUser(t)
	for name, want := range map[string]uint32{"etc/passwd": 0, "etc/added": 1234, "home/f": 1234} {
		must(t, Extract(archiveOf(t, tar.Header{Name: name, Mode: 0o644}), dir, Owners{All: user}))
		var st syscall.Stat_t
		if must(t, syscall.Stat(dir+"/"+name, &st)); st.Uid != want {
			t.Errorf("%s belongs to %d", name, st.Uid)
		}
	}
}

func TestLinksOfTheUserOnlyLeadWhereItMayWrite(t *testing.T) {
	user, dir := containerUser(t)
	for name, isRefused := range map[string]bool{"home/etc/a": true, "home/self/a": false, "link/a": false} {
		err := Extract(archiveOf(t, tar.Header{Name: name}), dir, Owners{All: user})
		if (err != nil) != isRefused || err != nil && !strings.Contains(err.Error(), "home/etc is a link") {
			t.Errorf("%s: %v", name, err)
		}
	}
	for _, name := range []string{"home/new", "home/etc", "home/self/etc/passwd"} {
		if user.checkLinks(dir+"/"+name) == nil {
			t.Errorf("%s is accepted as a target", name)
		}
	}
}

// replacing replaces the staged file with a link while its content is being read.
type replacing struct {
	t   *testing.T
	dir string
}

func (r replacing) Read([]byte) (int, error) {
	entries, err := os.ReadDir(r.dir)
	must(r.t, err)
	staged := r.dir + "/" + entries[0].Name()
	must(r.t, os.Remove(staged), os.Symlink("secret", staged))
	return 0, io.EOF
}

func TestModesAreNotSetThroughALink(t *testing.T) {
	dir := folder(t, "secret=1")
	must(t, os.Chmod(dir+"/secret", 0o600))
	s, err := newStage(dir, Owners{}, true)
	must(t, err)
	must(t, s.add(&tar.Header{Name: "f", Typeflag: tar.TypeReg, Mode: 0o666}, replacing{t, dir}))
	must(t, s.add(&tar.Header{Name: "d", Typeflag: tar.TypeDir, Mode: 0o777}, nil))
	must(t, os.Remove(dir+"/d"), os.Symlink("secret", dir+"/d"))
	failed := s.end(nil)
	info, err := os.Stat(dir + "/secret")
	if must(t, err); info.Mode() != 0o600 || failed == nil {
		t.Errorf("the link's target has mode %v; %v", info.Mode(), failed)
	}
}

// GNU tar stores a file that it is given twice as a hard link to itself.
func TestAFileThatIsListedTwice(t *testing.T) {
	dir := folder(t, "")
	twice := archiveOf(t,
		tar.Header{Name: "a", Mode: 0o644}, tar.Header{Name: "a", Typeflag: tar.TypeLink, Linkname: "a"})
	must(t, Extract(twice, dir, Owners{}))
	if got := list(t, dir); got != "a=" {
		t.Error(got)
	}
}
