package project_test

import (
	"io"
	"log"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/registry"

	"orch/playbooks/packages"
	"orch/playbooks/packages/fetch"
	"orch/playbooks/packages/project"
)

// What is published to a registry or as an archive is the same package as its folder.
func TestPublish(t *testing.T) {
	t.Setenv("DOCKER_CONFIG", t.TempDir())
	server := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	defer server.Close()
	source := "oci://" + strings.TrimPrefix(server.URL, "http://") + "/acme"
	dir := filepath.Join(t.TempDir(), "acme")
	write(t, dir, map[string]string{
		"orch.mod.star": `module("acme", version = "1.4.0", orch = "0.9")`, "x.star": "version = 1\n",
		"vendor/other/x.star": "", ".git/config": "",
	})
	publish := func(target string) (string, error) { return open(t, dir, fetch.Client{}).Publish(t.Context(), target) }
	for range 2 { // the same content may be published again
		if at, err := publish(source); err != nil || at != source+":1.4.0" {
			t.Fatalf("published as %s, %v", at, err)
		}
	}
	archive := filepath.Join(t.TempDir(), "acme-{version}.tar.gz")
	at, err := publish(archive)
	if err != nil || at != strings.Replace(archive, "{version}", "1.4.0", 1) {
		t.Errorf("published as %s, %v", at, err)
	}
	f, err := os.Open(at)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	packed, err := packages.Unpack(f, packages.MaybeWrapped)
	if err != nil {
		t.Fatal(err)
	}
	to := shop(t)
	r, err := open(t, to, fetch.Client{}).Get(t.Context(), "acme", "", source)
	if got := changes(t, r, err); got != "added acme 1.4.0" || pins(t, to) != packed.Hash() || len(packed) != 2 {
		t.Errorf("%s; the registry has %s, the archive %s of %v", got, pins(t, to), packed.Hash(), packed.Paths())
	}

	write(t, dir, map[string]string{"x.star": "version = 2\n"})
	for target, want := range map[string]string{
		source:                             "published versions don't change: raise the version",
		archive:                            "published versions don't change: raise the version",
		filepath.Join(dir, "acme.tar.gz"):  "would be a part of the package itself",
		"https://github.com/acme/acme.git": "git tag v1.4.0",
		"oci://" + source[6:] + ":latest":  "its tags are the versions",
	} {
		_, err := publish(target)
		wants(t, err, want)
	}
	write(t, dir, map[string]string{
		"orch.mod.star": `module("acme", version = "1.5.0")` + "\n" + `package("base", source = "../base")`,
	})
	_, err = publish(source)
	wants(t, err, "needs the package base without a version")
}

func TestInit(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "My Shop")
	write(t, dir, map[string]string{"x.star": ""})
	_, err := project.Open(dir, packages.Host{}, fetch.Client{})
	wants(t, err, "`orch mod init` creates one")
	_, err = project.Init(dir, "")
	wants(t, err, `"My Shop" can't be that of a package`)
	if name, err := project.Init(dir, "shop"); name != "shop" || err != nil {
		t.Errorf("%s, %v", name, err)
	}
	_, err = project.Init(dir, "shop")
	wants(t, err, "is already there")
}
