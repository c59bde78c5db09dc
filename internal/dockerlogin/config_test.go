package dockerlogin

import (
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"testing"

	"orch/internal/testneed"
)

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
}

// A systemd unit without User= has no $HOME.
func TestCredentialsWithoutHome(t *testing.T) {
	u, err := user.Current()
	testneed.Machine(t, "a user with an account", err == nil)
	t.Setenv("HOME", "")
	t.Setenv("DOCKER_CONFIG", "")
	if got, want := ConfigPath(), u.HomeDir+"/.docker/config.json"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	writeFile(t, dir+"/docker-credential-home", "#!/bin/sh\n"+`echo "{\"Username\": \"$HOME\"}"`)
	if got, err := AskHelper(t.Context(), "home", "127.0.0.1:1"); err != nil || got.Username != u.HomeDir {
		t.Errorf("a helper's $HOME is %q, %v", got.Username, err)
	}
}

func TestCredentials(t *testing.T) {
	dir, host := t.TempDir(), "127.0.0.1:1"
	t.Setenv("DOCKER_CONFIG", dir)
	t.Setenv("PATH", dir)
	writeFile(t, dir+"/docker-credential-locked", "#!/bin/sh\necho the keyring is locked; exit 1")
	writeFile(t, dir+"/docker-credential-empty", "#!/bin/sh\necho credentials not found in native keychain; exit 1")
	writeFile(t, dir+"/docker-credential-late", "#!/bin/sh\n"+`echo '{"Secret": "x"}'; exit 1`)
	const ann, bob = `{"auth": "YW5uOng="}`, `{"auth": "Ym9iOng="}`
	for _, c := range []struct{ config, user, err string }{
		{config: ""},
		{config: `{"credsStore": "empty"}`},
		{config: `{"auths": {"https://127.0.0.1:1": ` + bob + `, "127.0.0.1:1": ` + ann + `}}`, user: "ann"},
		{config: `{"credsStore": "locked", "credHelpers": {"127.0.0.1:1": ""}, "auths": {"127.0.0.1:1": ` + ann + `}}`,
			user: "ann"},
		{config: `{"auths": {"https://127.0.0.1:1/v1/": ` + bob + `}}`, user: "bob"},
		{config: `{"auths": `, err: dir + "/config.json: unexpected end"},
		{config: `{"auths": {"127.0.0.1:1": {"auth": "YW5u"}}}`, err: "not USER:PASSWORD"},
		{config: `{"credsStore": "locked"}`, err: "the keyring is locked"},
		{config: `{"credsStore": "late"}`, err: "is not shown"},
		{config: `{"credsStore": "gone"}`, err: "docker-credential-gone is not in PATH"},
	} {
		writeFile(t, dir+"/config.json", c.config)
		got, err := Read(t.Context(), host)
		if got.Username != c.user || (err == nil) != (c.err == "") ||
			err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%s: got user %q, %v", c.config, got.Username, err)
		}
	}
	os.Remove(dir + "/config.json")
	if err := os.Symlink("unmounted", dir+"/config.json"); err != nil {
		t.Fatal(err)
	}
	if _, err := Read(t.Context(), host); err == nil {
		t.Error("a broken link to the file is ignored")
	}
}

func TestNamesOfDockerHub(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("DOCKER_CONFIG", dir)
	t.Setenv("PATH", dir)
	writeFile(t, dir+"/docker-credential-h", `#!/bin/sh
		read key; [ $key = registry.hub.docker.com ] || { echo credentials not found; exit 1; }
		echo '{"Username": "ann"}'`)
	const ann, bob = `{"auth": "YW5uOng="}`, `{"auth": "Ym9iOng="}`
	for _, config := range []string{
		`{"auths": {"registry-1.docker.io": ` + ann + `}}`,
		`{"auths": {"https://registry.hub.docker.com/v2/": ` + ann + `, "docker.io.test": ` + bob + `}}`,
		`{"auths": {"docker.io": ` + bob + `, "https://index.docker.io/v1/": ` + ann + `}}`,
		`{"auths": {"registry.hub.docker.com": {}}, "credsStore": "h"}`,
		`{"credHelpers": {"registry.hub.docker.com": "h"}}`,
	} {
		writeFile(t, dir+"/config.json", config)
		for host, want := range map[string]string{Hub: "ann", "registry-1.docker.io": "ann", "docker.io:1": ""} {
			if got, err := Read(t.Context(), host); err != nil || got.Username != want {
				t.Errorf("%s in %s: got %q, %v", host, config, got.Username, err)
			}
		}
	}
	if got, err := AskHelper(t.Context(), "h", Hub); err != nil || got.Username != "ann" {
		t.Errorf("the helper returns %q, %v", got.Username, err)
	}
}
