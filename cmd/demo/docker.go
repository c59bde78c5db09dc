package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"
)

// Docker is a client for the part of the Engine API (v1.24 and later, unversioned
// paths) that the demo needs.
type Docker struct {
	Socket string
	Info   Info
	client *http.Client
}

// Info is the part of the response to /info that tells what kind of daemon it is.
type Info struct {
	OperatingSystem string
	SecurityOptions []string
	BuildahVersion  string // only Podman has it
}

// IsPodman reports whether the daemon is Podman's service.
func (i Info) IsPodman() bool { return i.BuildahVersion != "" }

// Isolated returns what kind of daemon it is if this host can't connect to its containers, as orch's health checks and
// proxy must. Otherwise it returns "".
func (i Info) Isolated() string {
	rootless := slices.Contains(i.SecurityOptions, "name=rootless")
	switch {
	case strings.HasPrefix(i.OperatingSystem, "Docker Desktop"):
		return "Docker Desktop"
	case rootless && i.IsPodman():
		return "rootless Podman"
	case rootless:
		return "rootless Docker"
	}
	return ""
}

// FindDocker returns a client of the daemon at DOCKER_HOST (unix:// only) or at the
// default socket. It returns an error if the daemon doesn't answer.
func FindDocker(ctx context.Context) (*Docker, error) {
	socket := "/var/run/docker.sock"
	if h := os.Getenv("DOCKER_HOST"); h != "" {
		path, ok := strings.CutPrefix(h, "unix://")
		if !ok {
			return nil, fmt.Errorf("DOCKER_HOST is %q: the demo supports only unix sockets", h)
		}
		socket = path
	}
	d := &Docker{Socket: socket, client: &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "unix", socket)
		},
	}}}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if err := d.call(ctx, http.MethodGet, "/info", &d.Info); err != nil {
		return nil, fmt.Errorf("no Docker at %s: %w", socket, err)
	}
	return d, nil
}

// Architecture returns the daemon's platform by Go's names: "linux", "amd64".
func (d *Docker) Architecture(ctx context.Context) (goos, goarch string, err error) {
	var v struct{ Os, Arch string }
	err = d.call(ctx, http.MethodGet, "/version", &v)
	return v.Os, v.Arch, err
}

// HasImage reports whether the daemon has an image locally.
func (d *Docker) HasImage(ctx context.Context, ref string) bool {
	return d.call(ctx, http.MethodGet, "/images/"+ref+"/json", nil) == nil
}

// Find returns an error unless the daemon finds ref in its registry within limit.
func (d *Docker) Find(ctx context.Context, ref string, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := d.call(ctx, http.MethodGet, "/distribution/"+ref+"/json", nil)
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("its registry did not answer within %s", limit)
	}
	return err
}

// Pull pulls ref from its registry.
func (d *Docker) Pull(ctx context.Context, ref string) error {
	repo, tag, _ := strings.Cut(ref, ":")
	q := url.Values{"fromImage": {repo}, "tag": {tag}}
	return d.create(ctx, q, nil)
}

// Import creates the image ref with one layer, the tar archive that write writes.
// changes are Dockerfile instructions (CMD, ENTRYPOINT, ENV, …).
func (d *Docker) Import(ctx context.Context, ref string, changes []string, write func(io.Writer) error) error {
	repo, tag, _ := strings.Cut(ref, ":")
	q := url.Values{"fromSrc": {"-"}, "repo": {repo}, "tag": {tag}, "changes": changes,
		"message": {"made by orch's demo"}}
	r, w := io.Pipe()
	go func() { w.CloseWithError(write(w)) }()
	err := d.create(ctx, q, r)
	r.Close() // ends the writer if the daemon has not read everything
	return err
}

// Remove removes an image unless it is in use.
func (d *Docker) Remove(ctx context.Context, ref string) {
	d.call(ctx, http.MethodDelete, "/images/"+ref, nil)
}

// Images returns the local references of a repository.
func (d *Docker) Images(ctx context.Context, repo string) ([]string, error) {
	var list []struct{ RepoTags []string }
	filter, _ := json.Marshal(map[string][]string{"reference": {repo}})
	err := d.call(ctx, http.MethodGet, "/images/json?filters="+url.QueryEscape(string(filter)), &list)
	var refs []string
	for _, i := range list {
		refs = append(refs, i.RepoTags...)
	}
	return refs, err
}

// Objects returns what a cluster has in Docker, as paths such as "/volumes/NAME". kinds are "containers", "networks"
// and "volumes".
func (d *Docker) Objects(ctx context.Context, cluster string, kinds ...string) ([]string, error) {
	filter, _ := json.Marshal(map[string][]string{"label": {"orch.cluster=" + cluster}})
	query := "?all=1&filters=" + url.QueryEscape(string(filter))
	var paths []string
	for _, kind := range kinds {
		var list []struct{ ID, Name string }
		var err error
		switch kind {
		case "containers":
			err = d.call(ctx, http.MethodGet, "/containers/json"+query, &list)
		case "volumes":
			err = d.call(ctx, http.MethodGet, "/volumes"+query, &struct{ Volumes any }{&list})
		default:
			err = d.call(ctx, http.MethodGet, "/"+kind+query, &list)
		}
		if err != nil {
			return nil, fmt.Errorf("cannot list %s: %w", kind, err)
		}
		for _, o := range list {
			paths = append(paths, "/"+kind+"/"+cmp.Or(o.ID, o.Name))
		}
	}
	return paths, nil
}

// RemoveCluster removes the containers, networks and volumes of a cluster.
func (d *Docker) RemoveCluster(ctx context.Context, cluster string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	paths, err := d.Objects(ctx, cluster, "containers", "networks", "volumes")
	if err != nil {
		return err
	}
	for _, path := range paths {
		if err := d.call(ctx, http.MethodDelete, path+"?force=1&v=1", nil); err != nil {
			return fmt.Errorf("cannot remove %s: %w", path, err)
		}
	}
	return nil
}

// create calls POST /images/create, which reports failures in the stream after a
// status of 200.
func (d *Docker) create(ctx context.Context, q url.Values, body io.Reader) error {
	resp, err := d.do(ctx, http.MethodPost, "/images/create?"+q.Encode(), body)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	for dec := json.NewDecoder(resp.Body); ; {
		var m struct{ Error string }
		if err := dec.Decode(&m); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		if m.Error != "" {
			return fmt.Errorf("docker: %s", m.Error)
		}
	}
}

// call decodes the response into out unless out is nil.
func (d *Docker) call(ctx context.Context, method, path string, out any) error {
	resp, err := d.do(ctx, method, path, nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if out == nil {
		_, err = io.Copy(io.Discard, resp.Body)
		return err
	}
	return json.NewDecoder(resp.Body).Decode(out)
}

func (d *Docker) do(ctx context.Context, method, path string, body io.Reader) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://docker"+path, body)
	if err != nil {
		return nil, err
	}
	resp, err := d.client.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode >= 300 {
		defer resp.Body.Close()
		var m struct{ Message string }
		json.NewDecoder(io.LimitReader(resp.Body, 4096)).Decode(&m) // without a message the status is enough
		return nil, fmt.Errorf("docker: %s: %s", resp.Status, m.Message)
	}
	return resp, nil
}
