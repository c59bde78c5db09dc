package registrytest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
)

// DistributionProgram is Debian's name of the real registry, github.com/distribution/distribution.
const DistributionProgram = "docker-registry"

const (
	issuer       = "registrytest"
	startTimeout = time.Minute
)

// DistributionConfig says where a real registry runs. Without the optional fields, that is the loopback interface.
type DistributionConfig struct {
	Dir string // for its settings and images; the program must see it under the same path
	// Tokens is where the token server accepts requests. Clients of the registry must reach it at its address.
	Tokens net.Listener
	// Host is the address on which the registry listens, as HOST:PORT. This process must reach it with Client.
	Host    string
	Client  *http.Client
	Command func(program string, args ...string) *exec.Cmd // as on another host; nil: exec.Command
}

// Distribution is a real registry with token authentication, which speaks plain HTTP. Anyone may pull from it, except
// from repositories under private/. Those, and pushes, need User and Password. Its token server runs in this process,
// and follows docs/spec/auth/token.md and jwt.md of the registry's source.
type Distribution struct {
	Host string

	client  *http.Client
	signer  jose.Signer
	tokens  *http.Server
	program *exec.Cmd
	logPath string
}

// StartDistribution starts a real registry without images, and waits until it responds.
func StartDistribution(ctx context.Context, cfg DistributionConfig) (d *Distribution, err error) {
	if cfg.Host == "" {
		free, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		cfg.Host = free.Addr().String()
		free.Close()
	}
	d = &Distribution{
		Host: cfg.Host, client: cmp.Or(cfg.Client, http.DefaultClient), logPath: filepath.Join(cfg.Dir, "registry.log"),
	}
	if d.signer, err = newSigner(filepath.Join(cfg.Dir, "tokens.crt")); err != nil {
		return nil, err
	}
	if cfg.Tokens == nil {
		if cfg.Tokens, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			return nil, err
		}
	}
	d.tokens = &http.Server{Handler: http.HandlerFunc(d.issueToken)}
	go d.tokens.Serve(cfg.Tokens) // until Close
	if err = d.startProgram(cfg); err == nil {
		err = d.await(ctx)
	}
	if err != nil {
		d.Close()
		return nil, err
	}
	return d, nil
}

func (d *Distribution) startProgram(cfg DistributionConfig) error {
	settings := filepath.Join(cfg.Dir, "registry.yml")
	err := os.WriteFile(settings, fmt.Appendf(nil, `version: 0.1
log: {level: error}
storage: {filesystem: {rootdirectory: "%[1]s/images"}}
http: {addr: %[2]q}
auth: {token: {realm: "http://%[3]s%[4]s", service: %[5]s, issuer: %[6]s, rootcertbundle: "%[1]s/tokens.crt"}}
`, cfg.Dir, cfg.Host, cfg.Tokens.Addr(), tokenPath, service, issuer), 0o644)
	if err != nil {
		return err
	}
	log, err := os.Create(d.logPath)
	if err != nil {
		return err
	}
	defer log.Close()
	if cfg.Command == nil {
		cfg.Command = exec.Command
	}
	program := cfg.Command(DistributionProgram, "serve", settings)
	program.Stdout = log
	program.Stderr = log
	if err := program.Start(); err != nil {
		return err
	}
	d.program = program
	return nil
}

// await waits until the registry accepts a token.
func (d *Distribution) await(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for {
		_, err := d.send(ctx, http.MethodGet, "http://"+d.Host+"/v2/", "", content{})
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			log, _ := os.ReadFile(d.logPath)
			return fmt.Errorf("the registry doesn't start: %w\n%s", err, log)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// Close stops the registry and its token server.
func (d *Distribution) Close() {
	d.tokens.Close()
	if d.program != nil {
		d.program.Process.Kill()
		d.program.Wait()
	}
}

// Usage counts the requests for manifests that have succeeded since the start, according to the registry's access
// log. A request is logged just after its response.
func (d *Distribution) Usage() (Usage, error) {
	log, err := os.ReadFile(d.logPath)
	var u Usage
	for line := range strings.Lines(string(log)) {
		if !strings.Contains(line, "/manifests/") || !strings.Contains(line, `HTTP/1.1" 200 `) {
			continue
		}
		u.Checks += strings.Count(line, `"HEAD /v2/`)
		u.Pulls += strings.Count(line, `"GET /v2/`)
	}
	return u, err
}

// Push uploads an index of images under a tag and returns its digest.
func (d *Distribution) Push(ctx context.Context, repository, tag string, images ...Image) (string, error) {
	base := "http://" + d.Host + "/v2/" + repository
	contents := indexOf(images)
	for _, c := range contents {
		address := base + "/manifests/" + c.Digest
		if c.kind() == "blobs" {
			upload, err := d.send(ctx, http.MethodPost, base+"/blobs/uploads/", repository, content{})
			if err != nil {
				return "", err
			}
			address = upload.Get("Location") + "&digest=" + c.Digest // the location already has a query
		}
		if _, err := d.send(ctx, http.MethodPut, address, repository, c); err != nil {
			return "", err
		}
	}
	index := contents[len(contents)-1]
	_, err := d.send(ctx, http.MethodPut, base+"/manifests/"+tag, repository, index)
	return index.Digest, err
}

// send sends a request with all rights to a repository, and returns the headers of the response.
func (d *Distribution) send(ctx context.Context, method, address, repository string, c content) (http.Header, error) {
	token, err := d.sign(User, []access{{"repository", repository, []string{"pull", "push"}}})
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, method, address, bytes.NewReader(c.data))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+token)
	request.Header.Set("Content-Type", c.MediaType)
	response, err := d.client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode >= http.StatusMultipleChoices {
		err = errors.Join(err, fmt.Errorf("%s %s: %s: %s", method, address, response.Status, body))
	}
	return response.Header, err
}
