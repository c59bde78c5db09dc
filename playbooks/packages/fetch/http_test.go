package fetch_test

import (
	"bytes"
	"fmt"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/cgi"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	inmemory "github.com/google/go-containerregistry/pkg/registry"

	"orch/internal/testneed"
	"orch/playbooks/packages"
	"orch/playbooks/packages/fetch"
)

// failing answers the first requests with an error, and passes the others on.
type failing struct {
	next   http.Handler
	status int
	left   atomic.Int32
}

func (f *failing) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if f.left.Add(-1) >= 0 {
		w.WriteHeader(f.status)
		return
	}
	f.next.ServeHTTP(w, r)
}

// direct calls a handler without a network, so that the time of synctest passes.
type direct struct{ http.Handler }

func (d direct) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	r = r.Clone(r.Context())
	if r.Body == nil {
		r.Body = http.NoBody
	}
	d.ServeHTTP(w, r)
	response := w.Result()
	response.Request = r
	return response, nil
}

// Servers that limit requests or fail are asked again, after longer and longer waits. After that the error names them.
func TestRetries(t *testing.T) {
	t.Setenv("DOCKER_CONFIG", t.TempDir())
	archive := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/acme-1.4.0.tar.gz" {
			http.NotFound(w, r)
			return
		}
		w.Write(packages.Pack(acme))
	})
	registry := inmemory.New(inmemory.Logger(log.New(io.Discard, "", 0)))
	filled := fetch.Client{Transport: direct{registry}}
	if err := filled.Push(t.Context(), "oci://localhost/acme", module("1.4.0"), acme); err != nil {
		t.Fatal(err)
	}
	for _, status := range []int{429, 500, 503} {
		for source, handler := range map[string]http.Handler{
			"https://example.com/acme-{version}.tar.gz": archive, "oci://localhost/acme": registry,
		} {
			synctest.Test(t, func(t *testing.T) {
				started := time.Now()
				f := &failing{next: handler, status: status}
				f.left.Store(3)
				c := fetch.Client{Transport: direct{f}}
				if _, err := c.Fetch(t.Context(), need(source, "1.4.0"), acme.Hash()); err != nil {
					t.Errorf("%s after %d: %v", source, status, err)
				}
				if waited := time.Since(started); waited < time.Second || waited > 3*time.Second {
					t.Errorf("%s after %d: waited %s", source, status, waited)
				}
				f.left.Store(1000)
				_, err := c.Fetch(t.Context(), need(source, "1.4.0"), acme.Hash())
				wants(t, err, "cannot fetch acme 1.4.0 from "+source)
				wants(t, err, fmt.Sprint(status))
				wants(t, err, "also after 4 retries: try again later, or set a mirror")
				if asked := 1000 - f.left.Load(); asked != 5 {
					t.Errorf("%s: %d requests", source, asked)
				}
			})
		}
	}
	c := fetch.Client{Transport: direct{archive}}
	_, err := c.Fetch(t.Context(), need("https://example.com/acme-{version}.tar.gz", "1.5.0"), "")
	wants(t, err, "GET https://example.com/acme-1.5.0.tar.gz: 404 Not Found")
}

func git(t *testing.T, dir string, args ...string) {
	t.Helper()
	cmd := exec.Command("git", args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GIT_AUTHOR_NAME=a", "GIT_AUTHOR_EMAIL=a@example.com", "GIT_COMMITTER_NAME=a",
		"GIT_COMMITTER_EMAIL=a@example.com", "GIT_CONFIG_GLOBAL=/dev/null")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("git %s: %v\n%s", args, err, out)
	}
}

// A git repository over HTTP, whose server is busy at first. It gives the same package as an archive.
func TestGitOverHTTP(t *testing.T) {
	acme := maps.Clone(acme)
	acme["changes.star"] = []byte("# $Id$ $Format:%H$\n")
	path, err := exec.Command("git", "--exec-path").Output()
	testneed.That(t, "the program git", err)
	dir := t.TempDir()
	if err := fetch.WriteFolder(filepath.Join(dir, "acme"), acme); err != nil {
		t.Fatal(err)
	}
	git(t, dir, "init", "-q", "acme")
	repo := filepath.Join(dir, "acme")
	attributes := []byte("* text eol=crlf ident export-subst\n") // change files, unless fetch prevents it
	if err := os.WriteFile(filepath.Join(repo, ".gitattributes"), attributes, 0o600); err != nil {
		t.Fatal(err)
	}
	git(t, repo, "add", ".")
	git(t, repo, "commit", "-qm", "one")
	git(t, repo, "tag", "v1.4.0")
	git(t, repo, "tag", "nightly")
	backend := &cgi.Handler{
		Path: filepath.Join(strings.TrimSpace(string(path)), "git-http-backend"), Stderr: io.Discard,
		Env: []string{"GIT_PROJECT_ROOT=" + dir, "GIT_HTTP_EXPORT_ALL=1", "GIT_CONFIG_GLOBAL=/dev/null"},
	}
	f := &failing{next: backend, status: 429}
	f.left.Store(1)
	server := httptest.NewServer(f)
	defer server.Close()
	c := fetch.Client{}
	source := server.URL + "/acme/.git"
	if got, err := c.Fetch(t.Context(), need(source, "1.4.0"), acme.Hash()); err != nil || len(got) != len(acme) {
		t.Errorf("got %v, %v", got, err)
	}
	if all, err := c.Versions(t.Context(), source); err != nil || strings.Join(all, " ") != "1.4.0" {
		t.Errorf("versions: %v, %v", all, err)
	}
	_, err = c.Fetch(t.Context(), need(source, "1.5.0"), "")
	wants(t, err, "it has no tag v1.5.0; its newest is v1.4.0")
	_, err = c.Fetch(t.Context(), need(server.URL+"/other", "1.5.0"), "")
	wants(t, err, "not found")
}

func TestFolder(t *testing.T) {
	dir := t.TempDir()
	if err := fetch.WriteFolder(filepath.Join(dir, "acme"), acme); err != nil {
		t.Fatal(err)
	}
	c := fetch.Client{Root: filepath.Join(dir, "shop"), Offline: true}
	got, err := c.Fetch(t.Context(), need("../acme", ""), "")
	if err != nil || !bytes.Equal(got["canary.star"], acme["canary.star"]) {
		t.Errorf("got %v, %v", got, err)
	}
	if err := os.Symlink("/etc/passwd", filepath.Join(dir, "acme", "x.star")); err != nil {
		t.Fatal(err)
	}
	_, err = c.Fetch(t.Context(), need("../acme", ""), "")
	wants(t, err, "x.star is a link or a special file")
	_, err = c.Fetch(t.Context(), need("../nowhere", ""), "")
	wants(t, err, "no such file or directory")
}
