package project_test

import (
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"orch/internal/testneed"
	"orch/playbooks/packages"
	"orch/playbooks/packages/fetch"
	"orch/playbooks/packages/project"
)

// author publishes packages in git repositories below a folder.
type author struct {
	t   *testing.T
	dir string
}

func newAuthor(t *testing.T) author {
	testneed.Programs(t, "git")
	t.Setenv("GIT_CONFIG_GLOBAL", "/dev/null")
	for _, who := range []string{"AUTHOR", "COMMITTER"} {
		t.Setenv("GIT_"+who+"_NAME", "a")
		t.Setenv("GIT_"+who+"_EMAIL", "a@example.com")
	}
	return author{t, t.TempDir()}
}

func (a author) git(dir string, args ...string) {
	a.t.Helper()
	cmd := exec.Command("git", args...)
	cmd.Dir = filepath.Join(a.dir, dir)
	if out, err := cmd.CombinedOutput(); err != nil {
		a.t.Fatalf("git %s: %v\n%s", args, err, out)
	}
}

// tag publishes a version of a package, which needs others.
func (a author) tag(name, version string, needs ...packages.Requirement) {
	a.t.Helper()
	if _, err := os.Stat(filepath.Join(a.dir, name)); err != nil {
		a.git("", "init", "-q", name)
	}
	f := packages.NewFile(name)
	for _, n := range needs {
		f.Set(n)
	}
	write(a.t, filepath.Join(a.dir, name), map[string]string{
		packages.FileName: string(f.Format()), "x.star": "version = '" + version + "'\n",
	})
	a.git(name, "add", ".")
	a.git(name, "commit", "-qm", version)
	a.git(name, "tag", "-f", "v"+version)
}

// file returns the address of a repository on this disk.
func (a author) file(name string) string { return "file://" + filepath.Join(a.dir, name) }

// daemon serves the repositories by `git daemon` and returns the start of their addresses.
func (a author) daemon() string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		a.t.Fatal(err)
	}
	var all sync.WaitGroup
	all.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			all.Go(func() {
				defer c.Close()
				f, err := c.(*net.TCPConn).File()
				if err != nil {
					a.t.Error(err)
					return
				}
				defer f.Close()
				cmd := exec.Command("git", "daemon", "--inetd", "--export-all", "--base-path="+a.dir)
				cmd.Stdin, cmd.Stdout = f, f
				_ = cmd.Run() // clients report errors
			})
		}
	})
	a.t.Cleanup(func() {
		l.Close()
		all.Wait()
	})
	return "git://" + l.Addr().String() + "/"
}

func write(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// shop returns the folder of playbooks without packages.
func shop(t *testing.T) string {
	dir := filepath.Join(t.TempDir(), "shop")
	write(t, dir, map[string]string{"shop.star": "load('@acme//x.star', 'version')\n"})
	if _, err := project.Init(dir, ""); err != nil {
		t.Fatal(err)
	}
	return dir
}

func open(t *testing.T, dir string, c fetch.Client) *project.Project {
	t.Helper()
	p, err := project.Open(dir, packages.Host{Version: "v0.9.0", Ops: []string{"replace"}}, c)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func changes(t *testing.T, r *project.Result, err error) string {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, c := range r.Changes {
		all = append(all, strings.Join(strings.Fields(strings.Join([]string{c.Kind, c.Name, c.Old, c.New}, " ")), " "))
	}
	return strings.Join(all, ", ")
}

func wants(t *testing.T, err error, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("got %v, want %q", err, text)
		}
	}
}

// snapshot returns all files below a folder with their content.
func snapshot(t *testing.T, dir string) string {
	t.Helper()
	var b strings.Builder
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		b.WriteString(path + "\n")
		if err == nil && e.Type().IsRegular() {
			var text []byte
			text, err = os.ReadFile(path)
			b.Write(text)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func requirement(name, version, source string) packages.Requirement {
	return packages.Requirement{Name: name, Version: version, Source: source}
}

// Two packages, one from a git daemon, need two versions of a third: both get the newer one of these, not the newest.
func TestTwoVersionsOfAThird(t *testing.T) {
	a := newAuthor(t)
	remote := a.daemon()
	for _, v := range []string{"1.2.0", "1.3.0", "1.9.0"} {
		a.tag("base", v)
	}
	a.tag("acme", "1.4.0", requirement("base", "1.2.0", remote+"base"))
	a.tag("canary", "0.1.0", requirement("base", "1.3.0", remote+"base"))
	dir := shop(t)
	r, err := open(t, dir, fetch.Client{}).Get(t.Context(), "acme", "1.4.0", remote+"acme")
	if got := changes(t, r, err); got != "added acme 1.4.0, added base 1.2.0" {
		t.Error(got)
	}
	r, err = open(t, dir, fetch.Client{}).Get(t.Context(), "canary", "", a.file("canary"))
	if got := changes(t, r, err); got != "updated base 1.2.0 1.3.0, added canary 0.1.0" {
		t.Error(got)
	}
	if b, err := os.ReadFile(filepath.Join(dir, "vendor/base/x.star")); string(b) != "version = '1.3.0'\n" {
		t.Errorf("vendor/ has %s, %v", b, err)
	}

	// All that follows needs neither network nor cache.
	offline := fetch.Client{Offline: true, Cache: t.TempDir()}
	if n, err := open(t, dir, offline).Verify(); n != 3 || err != nil {
		t.Errorf("verify: %d, %v", n, err)
	}
	why, err := open(t, dir, offline).Why("base")
	if got := strings.Join(why, "\n"); got != "shop -> acme 1.4.0 -> base 1.2.0\nshop -> canary 0.1.0 -> base 1.3.0" {
		t.Errorf("why: %s, %v", got, err)
	}
	// canary isn't loaded, but base is now.
	r, err = open(t, dir, offline).Tidy(t.Context(), []string{"acme", "canary", "base"})
	if got := changes(t, r, err); got != "" {
		t.Error(got)
	}
	if _, ok := open(t, dir, offline).File().Find("base"); !ok {
		t.Error("tidy didn't add a package that is loaded")
	}
	r, err = open(t, dir, offline).Tidy(t.Context(), []string{"acme", "base"})
	if got := changes(t, r, err); got != "removed canary 0.1.0" {
		t.Error(got)
	}
	list, err := open(t, dir, fetch.Client{}).List(t.Context(), true)
	if err != nil || len(list) != 2 || list[1].Version != "1.3.0" || list[1].Newest != "1.9.0" || list[0].Newest != "" {
		t.Errorf("list: %+v, %v", list, err)
	}
	r, err = open(t, dir, offline).Remove(t.Context(), "acme")
	if got := changes(t, r, err); got != "removed acme 1.4.0" {
		t.Error(got)
	}
}

// A tag that was moved is refused, with both hashes.
func TestMovedTag(t *testing.T) {
	a := newAuthor(t)
	a.tag("acme", "1.4.0")
	dir := shop(t)
	r, err := open(t, dir, fetch.Client{}).Get(t.Context(), "acme", "1.4.0", a.file("acme"))
	changes(t, r, err)
	pinned := pins(t, dir)
	a.git("acme", "rm", "-q", "x.star")
	write(t, a.dir, map[string]string{"acme/evil.star": "x = 1\n"})
	a.git("acme", "add", ".")
	a.git("acme", "commit", "-qm", "moved")
	a.git("acme", "tag", "-f", "v1.4.0")
	if err := os.RemoveAll(filepath.Join(dir, "vendor")); err != nil {
		t.Fatal(err)
	}
	before := snapshot(t, dir)
	_, err = open(t, dir, fetch.Client{Cache: t.TempDir()}).Vendor(t.Context())
	wants(t, err, "acme 1.4.0 has changed since it was pinned", pinned, "its source has  h1:", "remove the line")
	if snapshot(t, dir) != before {
		t.Error("the folder has changed")
	}
	// The way out works.
	if err := os.Remove(filepath.Join(dir, packages.SumsName)); err != nil {
		t.Fatal(err)
	}
	if _, err := open(t, dir, fetch.Client{}).Vendor(t.Context()); err != nil {
		t.Error(err)
	}
	if pins(t, dir) == pinned {
		t.Error("orch.sum has the old hash")
	}
}

// pins returns the hash of acme in orch.sum.
func pins(t *testing.T, dir string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, packages.SumsName))
	if err != nil {
		t.Fatal(err)
	}
	s, err := packages.ParseSums(text)
	if err != nil {
		t.Fatal(err)
	}
	return s.Packages["acme"].Hash
}

func TestTamperedArchive(t *testing.T) {
	content := packages.Content{"x.star": []byte("x = 1\n")}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Write(packages.Pack(content))
	}))
	defer server.Close()
	dir := shop(t)
	r, err := open(t, dir, fetch.Client{}).Get(t.Context(), "acme", "1.4.0", server.URL+"/acme-1.4.0.tar.gz")
	changes(t, r, err)
	if n, _ := open(t, dir, fetch.Client{}).File().Find("acme"); n.Source != server.URL+"/acme-{version}.tar.gz" {
		t.Errorf("the source is %s", n.Source)
	}
	pinned := pins(t, dir)
	write(t, dir, map[string]string{"vendor/acme/x.star": "x = 2\n", "vendor/acme/y.star": ""})
	_, err = open(t, dir, fetch.Client{}).Verify()
	wants(t, err, "x.star was changed", "y.star isn't pinned")
	if _, err := open(t, dir, fetch.Client{}).Vendor(t.Context()); err != nil {
		t.Error(err)
	}
	if _, err := open(t, dir, fetch.Client{}).Verify(); err != nil {
		t.Errorf("vendor didn't restore the files: %v", err)
	}
	content["x.star"] = []byte("x = 666\n")
	os.RemoveAll(filepath.Join(dir, "vendor"))
	_, err = open(t, dir, fetch.Client{}).Vendor(t.Context())
	wants(t, err, pinned, content.Hash())
	_, err = open(t, dir, fetch.Client{}).Verify()
	wants(t, err, "vendor/acme is missing: run `orch mod vendor`")
}

// Whatever goes wrong, a failed get changes nothing.
func TestFailedGetChangesNothing(t *testing.T) {
	a := newAuthor(t)
	a.tag("base", "1.0.0")
	a.tag("base", "2.0.0")
	a.tag("acme", "1.0.0", requirement("base", "1.0.0", a.file("base")))
	a.tag("cycle", "1.0.0", requirement("loop", "1.0.0", a.file("loop")))
	a.tag("loop", "1.0.0", requirement("cycle", "1.0.0", a.file("cycle")))
	a.tag("major", "1.0.0", requirement("base", "2.0.0", a.file("base")))
	a.tag("lost", "1.0.0", requirement("nowhere", "1.0.0", a.file("nowhere")))
	write(t, a.dir, map[string]string{
		"newer/orch.mod.star": `module("newer", orch = "1.0")`, "newer/x.star": "",
		"ops/orch.mod.star": `module("ops", ops = ["mirror"])`, "ops/x.star": "", "empty/README": "",
	})
	dir := shop(t)
	r, err := open(t, dir, fetch.Client{}).Get(t.Context(), "acme", "1.0.0", a.file("acme"))
	changes(t, r, err)
	before := snapshot(t, dir)
	for _, c := range []struct{ name, version, source, want string }{
		{"cycle", "1.0.0", a.file("cycle"), "packages need one another: cycle -> loop -> cycle"},
		{"major", "1.0.0", a.file("major"), "may be incompatible"},
		{"lost", "1.0.0", a.file("lost"), "cannot fetch nowhere 1.0.0"},
		{"acme", "9.0.0", "", "it has no tag v9.0.0; its newest is v1.0.0"},
		{"other", "1.0.0", a.file("acme"), "is named acme in its orch.mod.star, not other"},
		{"other", "1.0.0", "", "say where other is from"},
		{"newer", "", filepath.Join(a.dir, "newer"), "newer needs orch 1.0 or newer, and this is orch 0.9.0"},
		{"ops", "", filepath.Join(a.dir, "ops"), "ops needs r.mirror, which this orch v0.9.0 doesn't have"},
		{"empty", "", filepath.Join(a.dir, "empty"), "has no .star file"},
	} {
		_, err := open(t, dir, fetch.Client{}).Get(t.Context(), c.name, c.version, c.source)
		wants(t, err, c.want)
		if snapshot(t, dir) != before {
			t.Fatalf("get %s has changed the folder", c.name)
		}
	}
	// Something is in the way of the last file that is written.
	if err := os.Mkdir(filepath.Join(dir, packages.FileName+".new"), 0o755); err != nil {
		t.Fatal(err)
	}
	before = snapshot(t, dir)
	_, err = open(t, dir, fetch.Client{}).Get(t.Context(), "base", "2.0.0", "")
	wants(t, err, "may be incompatible")
	a.tag("base", "1.1.0")
	_, err = open(t, dir, fetch.Client{}).Get(t.Context(), "base", "1.1.0", "")
	wants(t, err, "nothing was changed: ")
	if after := snapshot(t, dir); after != before {
		t.Errorf("a failed write left:\n%s\nbefore:\n%s", after, before)
	}
}

// Folders are copied at each get, also with what they need from folders beside them; packages without a source stay.
func TestFolders(t *testing.T) {
	dir := shop(t)
	beside := filepath.Dir(dir)
	write(t, beside, map[string]string{
		"acme/orch.mod.star": `package("base", source = "../base")`, "acme/x.star": "version = 1",
		"base/y.star":            "y = 1",
		"shop/vendor/own/z.star": "z = 1",
		"shop/orch.mod.star":     "# Ours.\npackage(\"own\")\n",
	})
	r, err := open(t, dir, fetch.Client{}).Get(t.Context(), "acme", "", "../acme")
	if got := changes(t, r, err); got != "added acme, added base" {
		t.Error(got)
	}
	write(t, beside, map[string]string{"base/y.star": "y = 2", "shop/vendor/own/z.star": "z = 2"})
	r, err = open(t, dir, fetch.Client{}).Get(t.Context(), "acme", "", "")
	if got := changes(t, r, err); got != "updated base" {
		t.Error(got)
	}
	_, err = open(t, dir, fetch.Client{}).Verify()
	wants(t, err, "vendor/own: z.star was changed")
	if _, err := open(t, dir, fetch.Client{}).Tidy(t.Context(), []string{"acme", "own"}); err != nil {
		t.Error(err)
	}
	// Files that are kept by hand aren't replaced by a get.
	a := newAuthor(t)
	a.tag("own", "1.0.0")
	before := snapshot(t, dir)
	_, err = open(t, dir, fetch.Client{}).Get(t.Context(), "own", "1.0.0", a.file("own"))
	wants(t, err, "vendor/own has other files, which orch mod didn't write: move the folder away")
	if snapshot(t, dir) != before {
		t.Error("the folder has changed")
	}
	// On another machine, the folders aren't there.
	os.RemoveAll(filepath.Join(beside, "base"))
	if _, err := open(t, dir, fetch.Client{}).Vendor(t.Context()); err != nil {
		t.Error(err)
	}
	if n, err := open(t, dir, fetch.Client{}).Verify(); n != 3 || err != nil {
		t.Errorf("verify: %d, %v", n, err)
	}
	if text, _ := os.ReadFile(filepath.Join(dir, packages.FileName)); !strings.HasPrefix(string(text), "# Ours.\n") {
		t.Errorf("the comment is gone: %s", text)
	}
	_, err = open(t, dir, fetch.Client{}).Publish(t.Context(), "../shop.tar.gz")
	wants(t, err, "has no version to publish")
}

// Processes that change the same folder at the same time leave it in one of their states.
func TestConcurrentGets(t *testing.T) {
	dir := shop(t)
	names := []string{"a", "b", "c", "d"}
	for _, name := range names {
		write(t, filepath.Dir(dir), map[string]string{name + "/x.star": name + " = 1"})
	}
	write(t, dir, map[string]string{"vendor/.orch-killed/old-a/x.star": ""}) // left by a process that was killed
	var all sync.WaitGroup
	var done atomic.Int32
	opened := make(chan struct{})
	for _, name := range names {
		p := open(t, dir, fetch.Client{})
		all.Go(func() {
			<-opened
			switch _, err := p.Get(t.Context(), name, "", "../"+name); {
			case err == nil:
				done.Add(1)
			case !strings.Contains(err.Error(), "changed in the meantime: run the command again"):
				t.Error(err)
			}
		})
	}
	close(opened)
	all.Wait()
	// All have read the same state, so only the first may write.
	if n, err := open(t, dir, fetch.Client{}).Verify(); n != 1 || done.Load() != 1 || err != nil {
		t.Errorf("%d succeeded; verify: %d, %v", done.Load(), n, err)
	}
	if left, _ := filepath.Glob(filepath.Join(dir, "vendor", ".*")); len(left) > 0 {
		t.Errorf("left: %v", left)
	}
}
