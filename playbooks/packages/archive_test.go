package packages_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"orch/playbooks/packages"
)

func archive(t testing.TB, headers ...tar.Header) io.Reader {
	t.Helper()
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, h := range headers {
		if h.Typeflag == tar.TypeReg {
			h.Size = 1
		}
		if err := w.WriteHeader(&h); err != nil {
			t.Fatal(err)
		}
		if h.Size > 0 {
			w.Write([]byte("x"))
		}
	}
	w.Close()
	return &b
}

func TestUnpack(t *testing.T) {
	file := func(name string) tar.Header { return tar.Header{Name: name, Typeflag: tar.TypeReg} }
	for want, headers := range map[string][]tar.Header{
		"a.star b/c.star":         {file("./a.star"), file("b/c.star"), file(".github/x"), file("vendor/x/y.star")},
		"wrapped.star":            {file("top/wrapped.star"), file("top/vendor/y")},
		"out of":                  {file("../out of.star")},
		"absolute":                {file("/absolute.star")},
		"can't be the name":       {file(`a\b`)},
		"a link to \"../../etc\"": {{Name: "l", Linkname: "../../etc", Typeflag: tar.TypeSymlink}},
		"a link to \"a\"":         {file("a"), {Name: "l", Linkname: "a", Typeflag: tar.TypeLink}},
		"special file":            {{Name: "fifo", Typeflag: tar.TypeFifo}},
		"in the archive twice":    {file("a"), file("./a")},
	} {
		c, err := packages.Unpack(archive(t, headers...), packages.MaybeWrapped)
		if got := strings.Join(c.Paths(), " "); got != want && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("got %q, %v, want %q", got, err, want)
		}
	}
	for name, r := range map[string]io.Reader{
		"empty": strings.NewReader(""), "corrupt": strings.NewReader(strings.Repeat("no tar ", 100)),
	} {
		if _, err := packages.Unpack(r, packages.MaybeWrapped); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

type zeros struct{}

func (zeros) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}

// A small file that becomes a large one is refused early.
func TestUnpackIsBounded(t *testing.T) {
	r, w := io.Pipe()
	defer r.Close()
	go func() {
		z, _ := gzip.NewWriterLevel(w, gzip.BestSpeed)
		files := tar.NewWriter(z)
		files.WriteHeader(&tar.Header{Name: "bomb.star", Typeflag: tar.TypeReg, Size: 1 << 40})
		io.Copy(files, zeros{}) // ends once r is closed
	}()
	_, err := packages.Unpack(r, packages.AtTop)
	if err == nil || !strings.Contains(err.Error(), "larger than 64 MiB") {
		t.Errorf("got %v", err)
	}
}

func TestPack(t *testing.T) {
	c := packages.Content{"a.star": []byte("a = 1\n"), "d/b.txt": {}, packages.FileName: []byte(`module("a")`)}
	packed := packages.Pack(c)
	if !bytes.Equal(packed, packages.Pack(maps.Clone(c))) {
		t.Error("the same content gives other bytes")
	}
	got, err := packages.Unpack(bytes.NewReader(packed), packages.MaybeWrapped)
	if err != nil || got.Hash() != c.Hash() || !slices.Equal(got.Paths(), c.Paths()) {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestSums(t *testing.T) {
	c := packages.Content{"a.star": []byte("a = 1\n"), "b.star": []byte("b = 1\n")}
	s := &packages.Sums{Files: map[string]string{}, Packages: map[string]packages.Pin{
		"acme": {Version: "1.4.0", Hash: c.Hash()}, "local": {Hash: c.Hash()},
	}}
	s.Add("acme", c)
	again, err := packages.ParseSums(s.Format())
	if err != nil || !maps.Equal(again.Files, s.Files) || !maps.Equal(again.Packages, s.Packages) {
		t.Errorf("%s is read as %+v, %v", s.Format(), again, err)
	}
	if err := s.Check("acme", c); err != nil {
		t.Error(err)
	}
	err = s.Check("acme", packages.Content{"a.star": []byte("a = 2\n"), "c.star": nil})
	for _, want := range []string{"a.star was changed", "b.star is missing", "c.star isn't pinned"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if _, err := packages.ParseSums([]byte("acme 1.4.0 h1:x\n<<<<<<< HEAD\n")); err == nil ||
		!strings.Contains(err.Error(), "orch.sum:2:") {
		t.Errorf("got %v", err)
	}
}

// FuzzUnpack: whatever an archive has, its files stay in the package's folder.
func FuzzUnpack(f *testing.F) {
	for _, name := range []string{"a.star", "../a", "/a", "a/../../b", ".git/x", "vendor/x", "a//b", "a\\b"} {
		b, err := io.ReadAll(archive(f, tar.Header{Name: name, Typeflag: tar.TypeReg}))
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	f.Add(packages.Pack(packages.Content{"a.star": []byte("x")}))
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := packages.Unpack(bytes.NewReader(b), packages.MaybeWrapped)
		if err != nil {
			return
		}
		for _, name := range c.Paths() {
			if packages.CheckPath(name) != nil || packages.IsIgnored(name) || !filepath.IsLocal(name) {
				t.Errorf("a file named %q", name)
			}
		}
		again, err := packages.Unpack(bytes.NewReader(packages.Pack(c)), packages.AtTop)
		if err != nil || again.Hash() != c.Hash() {
			t.Errorf("packed again, it differs: %v", err)
		}
	})
}
