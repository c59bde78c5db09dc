package docker

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/distribution/reference"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/api/types/registry"
	"github.com/docker/docker/api/types/system"

	"orch/agent/image/registrytest"
)

func named(t *testing.T, ref string) reference.Named {
	t.Helper()
	n, err := reference.ParseNormalizedNamed(ref)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
}

func TestEndpoints(t *testing.T) {
	var info system.Info
	if err := json.Unmarshal([]byte(`{"RegistryConfig": {
		"InsecureRegistryCIDRs": ["127.0.0.0/24"],
		"IndexConfigs": {"127.0.1.1:5000": {"Secure": false}},
		"Mirrors": ["https://127.0.2.1/cache/", "http://127.0.0.2:5000/"]}}`), &info); err != nil {
		t.Fatal(err)
	}
	for domain, want := range map[string]string{
		"docker.io":      "https://127.0.2.1/cache, http://127.0.0.2:5000 insecure, https://" + hubRegistry,
		"localhost:5000": "https://localhost:5000 insecure, http://localhost:5000 insecure",
		"127.0.1.1:5000": "https://127.0.1.1:5000 insecure, http://127.0.1.1:5000 insecure",
		"127.0.1.1:5001": "https://127.0.1.1:5001",
	} {
		var got []string
		for _, e := range newRegistries(info).endpoints(t.Context(), domain) {
			got = append(got, e.url.String()+map[bool]string{true: " insecure"}[e.security != secure])
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%s: got %q, want %s", domain, got, want)
		}
	}
}

func TestMirrorsComeFirst(t *testing.T) {
	mirror := registrytest.Start(registrytest.Config{Auth: registrytest.Token})
	defer mirror.Close()
	origin := registrytest.Start(registrytest.Config{Auth: registrytest.Token})
	defer origin.Close()
	endpoints := []endpoint{
		{url: url.URL{Scheme: "http", Host: mirror.Host}, isMirror: true},
		{url: url.URL{Scheme: "http", Host: origin.Host}},
	}
	cached, current := map[string][]byte{"cached": nil}, map[string][]byte{"current": nil}
	origin.Put("app", "1", current)
	mirror.Put("private/app", "1", cached) // out of reach, as a mirror gets no credentials
	login := registry.AuthConfig{Username: registrytest.User, Password: registrytest.Password}
	for name, want := range map[string]string{
		"app:1":         mirror.Put("app", "1", cached),
		"app:2":         origin.Put("app", "2", current),
		"private/app:1": origin.Put("private/app", "1", current),
	} {
		got, err := registries{}.head(t.Context(), endpoints, named(t, origin.Host+"/"+name), login)
		if got != want || err != nil {
			t.Errorf("%s: got %s, %v; want %s", name, got, err, want)
		}
	}
}

// A registry with a private CA that requires a client certificate is reached with the files in certs.d.
func TestCertificatesOfDocker(t *testing.T) {
	public, private, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{IPAddresses: []net.IP{{127, 0, 0, 1}}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	key, _ := x509.MarshalPKCS8PrivateKey(private)
	r := registrytest.Start(registrytest.Config{TLS: &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}},
		ClientAuth:   tls.RequireAnyClientCert,
	}})
	defer r.Close()
	want, rs := r.Put("app", "1", nil), registries{certsDir: t.TempDir()}
	head := func() (string, error) {
		return rs.head(t.Context(), rs.endpoints(t.Context(), r.Host), named(t, r.Host+"/app:1"), registry.AuthConfig{})
	}
	for _, file := range []struct {
		name, kind string
		data       []byte
	}{{"ca.crt", "CERTIFICATE", der}, {"client.cert", "CERTIFICATE", der}, {"client.key", "PRIVATE KEY", key}} {
		if _, err := head(); err == nil {
			t.Errorf("it works without %s", file.name)
		}
		text := pem.EncodeToMemory(&pem.Block{Type: file.kind, Bytes: file.data})
		writeFile(t, rs.certsDir+"/"+r.Host+"/"+file.name, string(text))
	}
	if got, err := head(); got != want || err != nil {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestCertificatesOfRootlessDocker(t *testing.T) {
	t.Setenv("HOME", "/u")
	for configHome, want := range map[string]string{"": "/u/.config/docker/certs.d", "/c": "/c/docker/certs.d"} {
		t.Setenv("XDG_CONFIG_HOME", configHome)
		if got := newRegistries(system.Info{SecurityOptions: []string{"name=rootless"}}).certsDir; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestProxyOfDocker(t *testing.T) {
	t.Setenv("HTTPS_PROXY", "")
	t.Setenv("https_proxy", "")
	request := &http.Request{URL: &url.URL{Scheme: "https", Host: "registry.example.com"}} // never sent
	for _, c := range []struct{ proxy, except, want string }{
		{"http://proxy.example.com:3128", "", "http://proxy.example.com:3128 <nil>"},
		{"http://proxy.example.com:3128", ".example.com", "<nil> <nil>"},
		{"http://xxxxx:xxxxx@proxy.example.com:3128", "", "needs a password"},
	} {
		got := fmt.Sprint(newRegistries(system.Info{HTTPSProxy: c.proxy, NoProxy: c.except}).proxy(request))
		if !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

// The responses are those of github.com/moby/moby: daemon/containerd/image_inspect.go for the containerd store.
func TestOriginOfImages(t *testing.T) {
	for name, c := range map[string]struct {
		id, tags, digests string
		want              origin
	}{
		"classic, built":               {"sha256:c", "app:1", "", originBuilt},
		"classic, retagged":            {"sha256:c", "app:1 base:1", "base@sha256:m", originBuilt},
		"classic, pulled":              {"sha256:c", "app:1", "app@sha256:m", originRegistry},
		"containerd, built or pulled":  {"sha256:m", "app:1", "app@sha256:m", originUnknown},
		"containerd, pulled by digest": {"sha256:m", "app:1 app@sha256:m", "app@sha256:m", originRegistry},
	} {
		info := image.InspectResponse{
			ID: c.id, RepoTags: strings.Fields(c.tags), RepoDigests: strings.Fields(c.digests),
		}
		if got := newLocalImage(info, named(t, "app:1")).origin; got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}
