package taskcopy

import (
	"archive/tar"
	"bytes"
	"cmp"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"time"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	for _, err := range errs {
		if err != nil {
			t.Fatal(err)
		}
	}
}

// folder returns a temporary folder with entries such as "dir/", "file=text" and "link>target".
func folder(t *testing.T, entries string) string {
	dir := t.TempDir()
	t.Cleanup(func() { // without root, read-only folders can't be removed
		_ = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
			if err != nil || !e.IsDir() {
				return err
			}
			return os.Chmod(path, 0o700)
		})
	})
	for _, e := range strings.Fields(entries) {
		if name, text, ok := strings.Cut(e, "="); ok {
			must(t, os.WriteFile(dir+"/"+name, []byte(text), 0o644))
		} else if name, target, ok := strings.Cut(e, ">"); ok {
			must(t, os.Symlink(target, dir+"/"+name))
		} else {
			must(t, os.Mkdir(dir+"/"+e, 0o755))
		}
	}
	return dir
}

// list is the reverse of folder.
func list(t *testing.T, dir string) string {
	t.Helper()
	var all []string
	must(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || path == dir {
			return err
		}
		name := strings.TrimPrefix(path, dir+"/")
		if target, err := os.Readlink(path); err == nil {
			all = append(all, name+">"+target)
		} else if text, err := os.ReadFile(path); err == nil {
			all = append(all, name+"="+string(text))
		} else {
			all = append(all, name+"/")
		}
		return nil
	}))
	return strings.Join(all, " ")
}

// directions copy as `orch cp` does. The archive passes through wire.
var directions = map[string]func(from, to string, follow bool, wire func([]byte) io.Reader) error{
	"download": func(from, to string, follow bool, wire func([]byte) io.Reader) error {
		var archive bytes.Buffer
		source, err := Find(from, follow)
		if err != nil {
			return err
		}
		_, name := Split(from)
		return cmp.Or(source.Pack(&archive, Dotted(name)), Receive(wire(archive.Bytes()), name, to, Owners{}))
	},
	"upload": func(from, to string, follow bool, wire func([]byte) io.Reader) error {
		var archive bytes.Buffer
		source, err := Find(from, follow)
		target, statErr := Stat(to)
		if err := cmp.Or(err, statErr); err != nil {
			return err
		}
		_, name := Split(from)
		dir, name, err := target.Place(name, source.IsDir())
		if err != nil {
			return err
		}
		return cmp.Or(source.Pack(&archive, name), Extract(wire(archive.Bytes()), dir, Owners{}))
	},
}

func whole(archive []byte) io.Reader { return bytes.NewReader(archive) }

// The cases follow the list in docker/cli, docs/reference/commandline/container_cp.md.
func TestRulesOfDockerCp(t *testing.T) {
	source := folder(t, "d/ d/l>x d/x=1 f=2 ld>d lf>f")
	for _, c := range []struct{ from, before, to, want, fails string }{
		{from: "f", to: "new", want: "new=2"},
		{from: "f", to: "new/", fails: "there is no folder"},
		{from: "f", to: "new/.", fails: "there is no folder"},
		{from: "f", to: "no/parent", fails: "there is no folder"},
		{from: "f", before: "old=0", to: "old", want: "old=2"},
		{from: "f", before: "old=0", to: "old/", fails: "not a directory"},
		{from: "f", before: "in/", to: "in", want: "in/ in/f=2"},
		{from: "f", before: "in/ l>in", to: "l", want: "in/ in/f=2 l>in"},
		{from: "f", before: "f/", to: ".", fails: "a file can't replace it"},
		{from: "f/", to: "new", fails: "not a directory"},
		{from: "none", to: "new", fails: "no such file"},
		{from: "d", to: "new", want: "new/ new/l>x new/x=1"},
		{from: "d/", to: "new/", want: "new/ new/l>x new/x=1"},
		{from: "d/.", to: "new", want: "new/ new/l>x new/x=1"},
		{from: "d/.", to: "new/.", want: "new/ new/l>x new/x=1"},
		{from: "d", to: "no/parent", fails: "there is no folder"},
		{from: "d", before: "old=0", to: "old", fails: "a folder can't replace it"},
		{from: "d/.", before: "old=0", to: "old", fails: "a folder can't replace it"},
		{from: "d", before: "d=0", to: ".", fails: "a folder can't replace it"},
		{from: "d/", before: "d/ d/x=0 d/y=0", to: ".", want: "d/ d/l>x d/x=1 d/y=0"},
		{from: "d/.", before: "in/", to: "in", want: "in/ in/l>x in/x=1"},
		{from: "lf", to: ".", want: "lf>f"},
		{from: "ld", to: "new", want: "new>d"},
		{from: "-L lf", to: ".", want: "lf=2"},
		{from: "-L ld", to: ".", want: "ld/ ld/l>x ld/x=1"},
		{from: "ld/", to: ".", want: "ld/ ld/l>x ld/x=1"},
		{from: "ld/.", to: ".", want: "l>x x=1"},
	} {
		for direction, copy := range directions {
			dir := folder(t, c.before)
			from, follow := strings.CutPrefix(c.from, "-L ")
			err := copy(source+"/"+from, dir+"/"+c.to, follow, whole)
			isRight := (err == nil) == (c.fails == "") && (err == nil || strings.Contains(err.Error(), c.fails))
			if got := list(t, dir); !isRight || got != cmp.Or(c.want, c.before) {
				t.Errorf("%s %+v: got %q, %v", direction, c, got, err)
			}
		}
	}
}

// A link that a task has sent must not redirect the next download.
func TestALinkToAFileAsTheTarget(t *testing.T) {
	for direction, want := range map[string]string{"upload": "l>old old=new", "download": "l=new old=0"} {
		dir := folder(t, "l>old old=0")
		must(t, directions[direction](folder(t, "f=new")+"/f", dir+"/l", false, whole))
		if got := list(t, dir); got != want {
			t.Errorf("%s: %s", direction, got)
		}
	}
}

func TestModesTimesAndHardLinksAreKept(t *testing.T) {
	source, then := folder(t, "d/ d/run=1"), time.Unix(1e9, 0)
	must(t, os.Chmod(source+"/d/run", 0o777|fs.ModeSetuid), os.Link(source+"/d/run", source+"/d/same"),
		syscall.Mkfifo(source+"/d/pipe", 0o600), os.Chmod(source+"/d", 0o555),
		os.Chtimes(source+"/d/run", then, then), os.Chtimes(source+"/d", then, then))
	for direction, mode := range map[string]fs.FileMode{"upload": 0o777 | fs.ModeSetuid, "download": 0o777} {
		dir := folder(t, "")
		for range 2 { // the second copy goes into a read-only folder
			must(t, directions[direction](source+"/d", dir, false, whole))
		}
		d, err1 := os.Stat(dir + "/d")
		run, err2 := os.Stat(dir + "/d/run")
		same, err3 := os.Stat(dir + "/d/same")
		must(t, err1, err2, err3)
		if d.Mode().Perm() != 0o555 || run.Mode() != mode || !d.ModTime().Equal(then) || !run.ModTime().Equal(then) ||
			!os.SameFile(run, same) || list(t, dir) != "d/ d/run=1 d/same=1" {
			t.Errorf("%s: %s; %s; %s", direction, fs.FormatFileInfo(d), fs.FormatFileInfo(run), list(t, dir))
		}
	}
}

func TestAnInterruptedCopyChangesNothing(t *testing.T) {
	source := folder(t, "d/ d/a=new d/l>a d/sub/ d/sub/b=new d/z=new")
	const before = "d/ d/a=old d/z=old"
	for direction, copy := range directions {
		dir := folder(t, before)
		for cut, size := 0, 1; cut <= size; cut += 256 {
			err := copy(source+"/d", dir, false, func(archive []byte) io.Reader {
				if size = len(archive); cut == size { // the sender fails at the very end
					return io.MultiReader(whole(archive), iotest.ErrReader(io.ErrClosedPipe))
				}
				return whole(archive[:cut])
			})
			if got := list(t, dir); err == nil || got != before {
				t.Fatalf("%s, cut after %d of %d bytes: %s, %v", direction, cut, size, got, err)
			}
		}
	}
}

// The archive comes from a task, which may be in the hands of others. The copy is to/a.
func TestNothingIsWrittenOutsideTheTarget(t *testing.T) {
	file := func(name string) tar.Header { return tar.Header{Name: name, Typeflag: tar.TypeReg} }
	link := func(kind byte, name, target string) tar.Header {
		return tar.Header{Name: name, Typeflag: kind, Linkname: target}
	}
	const before = "secret=1 to/ to/a/ to/a/up>.. to/beside=1"
	for name, entries := range map[string][]tar.Header{
		"up":                    {file("../secret")},
		"absolute":              {file("DIR/secret")},
		"beside the copy":       {file("beside")},
		"up and beside":         {file("a/../beside")},
		"a longer name":         {file("ab")},
		"through its own link":  {link(tar.TypeSymlink, "a/l", "../.."), file("a/l/secret")},
		"through an older link": {file("a/up/beside")},
		"the mode of a link":    {{Name: "a/up/", Typeflag: tar.TypeDir}},
		"a hard link":           {link(tar.TypeLink, "a/h", "../secret")},
		"a hard link beside":    {link(tar.TypeLink, "a/h", "a/up/beside")},
	} {
		dir := folder(t, before)
		var archive bytes.Buffer
		w := tar.NewWriter(&archive)
		must(t, w.WriteHeader(&tar.Header{Name: "a/", Typeflag: tar.TypeDir, Mode: 0o755}))
		for _, h := range entries {
			h.Name = strings.Replace(h.Name, "DIR", dir, 1)
			must(t, w.WriteHeader(&h))
		}
		must(t, w.Close())
		if err := Receive(&archive, "a", dir+"/to", Owners{}); err == nil || list(t, dir) != before {
			t.Errorf("%s: %s, %v", name, list(t, dir), err)
		}
	}
}

func TestAHardLinkToASymbolicLinkDoesNotFollowIt(t *testing.T) {
	dir := folder(t, "secret=1 to/")
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	must(t, w.WriteHeader(&tar.Header{Name: "a/", Typeflag: tar.TypeDir, Mode: 0o755}),
		w.WriteHeader(&tar.Header{Name: "a/l", Typeflag: tar.TypeSymlink, Linkname: "../../secret"}),
		w.WriteHeader(&tar.Header{Name: "a/h", Typeflag: tar.TypeLink, Linkname: "a/l"}), w.Close())
	must(t, Receive(&archive, "a", dir+"/to", Owners{}))
	if got := list(t, dir); got != "secret=1 to/ to/a/ to/a/h>../../secret to/a/l>../../secret" {
		t.Error(got)
	}
}

func TestSplit(t *testing.T) {
	for p, want := range map[string][2]string{
		"/": {"/", "."}, "/etc": {"/", "etc"}, "/etc/": {"/", "etc"}, "/etc/.": {"/etc/.", "."}, "x": {".", "x"},
		".": {".", "."}, "a/..": {"a/..", "."}, "a/b c": {"a", "b c"}, "link/../x": {"link/..", "x"},
	} {
		if dir, name := Split(p); dir != want[0] || name != want[1] {
			t.Errorf("%s: %q, %q", p, dir, name)
		}
	}
}
