package main

import (
	"archive/tar"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"
	goruntime "runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"orch/engine/api"
)

// image is the image of a service: the official one if it can be pulled, else one
// with our own build of the same program or of a replacement.
type image struct {
	service  string
	official string
	program  Program
	ref      string // of our own, without the tag
	layout   layout
}

// param returns the playbook's parameter for the image.
func (im image) param() string { return im.service + "_image" }

// layout is the rest of an image with our own build. It has the official image's VOLUME, and like that doesn't run its
// program as root: see the Dockerfiles and entrypoints in https://github.com/influxdata/influxdata-docker, at 79f79f5.
type layout struct {
	dirs    []string
	owner   int      // of dirs
	changes []string // Dockerfile instructions
}

// tickImages are in the order in which their services start. The official tags are tick.star's defaults. Maintained
// tags are listed in library/NAME of https://github.com/docker-library/official-images.
var tickImages = []image{
	{"influxdb", "influxdb:1.13", influxd, "orch-demo/influxdb", layout{
		dirs:  []string{"var/lib/influxdb/"},
		owner: 1500,
		changes: []string{
			`ENTRYPOINT ["/usr/bin/influxd"]`, `EXPOSE 8086`, `VOLUME /var/lib/influxdb`, `USER 1500:1500`,
			`ENV INFLUXDB_META_DIR=/var/lib/influxdb/meta`,
			`ENV INFLUXDB_DATA_DIR=/var/lib/influxdb/data`,
			`ENV INFLUXDB_DATA_WAL_DIR=/var/lib/influxdb/wal`,
			`ENV INFLUXDB_REPORTING_DISABLED=true`,
		}}},
	{"telegraf", "telegraf:1.39", telegraf, "orch-demo/telegraf", layout{
		dirs: []string{"etc/telegraf/"},
		changes: []string{
			`ENTRYPOINT ["/usr/bin/telegraf"]`, `CMD ["--config", "/etc/telegraf/telegraf.conf"]`, `USER 65534:65534`,
		}}},
	{"dashboard", "chronograf:1.11", dashboard, "orch-demo/dashboard", layout{
		dirs:  []string{"var/lib/chronograf/"},
		owner: 65534,
		changes: []string{
			`ENTRYPOINT ["/usr/bin/dashboard"]`, `EXPOSE 8888`, `VOLUME /var/lib/chronograf`, `USER 65534:65534`,
		}}},
}

func (p *Preparer) images() []image {
	if p.Images == nil {
		return tickImages
	}
	return p.Images
}

func (p *Preparer) prepareImages(ctx context.Context) (Params, error) {
	images := p.images()
	params := Params{"runtime": api.RuntimeDocker}
	var mu sync.Mutex // params
	err := each(len(images), func(i int) error {
		ref, err := p.image(ctx, images[i])
		mu.Lock()
		defer mu.Unlock()
		params[images[i].param()] = ref
		return err
	})
	return params, err
}

// findTimeout is how long a registry may take to say that it has an image. Without a network, Docker takes far longer
// to give up on a pull.
const findTimeout = 5 * time.Second

// image returns a reference that exists locally. It prefers what needs no download, and then the official image.
func (p *Preparer) image(ctx context.Context, im image) (string, error) {
	switch {
	case p.Build:
		return p.builtImage(ctx, im)
	case p.Docker.HasImage(ctx, im.official):
		return im.official, nil
	case p.hasBuilt(ctx, im):
		return p.builtImage(ctx, im)
	}
	err := p.Docker.Find(ctx, im.official, findTimeout)
	if err == nil {
		p.Say("pulling %s …", im.official)
		err = p.Docker.Pull(ctx, im.official)
	}
	if err == nil || ctx.Err() != nil {
		return im.official, ctx.Err()
	}
	p.Say("cannot pull %s (%v); using an image that the demo builds", im.official, err)
	return p.builtImage(ctx, im)
}

// hasBuilt reports whether Docker has the demo's own image of a program with a fixed version.
func (p *Preparer) hasBuilt(ctx context.Context, im image) bool {
	return im.program.Version != "" && p.Docker.HasImage(ctx, im.ref+":"+im.program.Version)
}

// builtImage returns the reference of the demo's own image, which it builds if it is missing.
func (p *Preparer) builtImage(ctx context.Context, im image) (string, error) {
	own := im.ref + ":" + im.program.Version
	if p.hasBuilt(ctx, im) {
		return own, nil
	}
	goos, goarch, err := p.Docker.Architecture(ctx)
	if err != nil {
		return "", err
	}
	if goos != goruntime.GOOS || goarch != goruntime.GOARCH {
		return "", fmt.Errorf("image %s is unavailable, and Docker's %s/%s programs can't be built on %s/%s",
			im.official, goos, goarch, goruntime.GOOS, goruntime.GOARCH)
	}
	path, err := p.build(ctx, im.program)
	if err != nil {
		return "", err
	}
	if im.program.Version == "" { // our own program: its content is its version
		sum, err := digest(path)
		if err != nil {
			return "", err
		}
		own = im.ref + ":" + sum[:12]
		if p.Docker.HasImage(ctx, own) {
			return own, nil
		}
		stale, _ := p.Docker.Images(ctx, im.ref) // tidying: not worth an error
		defer func() {
			for _, ref := range stale {
				p.Docker.Remove(ctx, ref)
			}
		}()
	}
	if err := p.Docker.Import(ctx, own, im.layout.changes, func(w io.Writer) error {
		return writeRoot(w, path, im.layout)
	}); err != nil {
		return "", fmt.Errorf("cannot create image %s: %w", own, err)
	}
	p.Say("created image %s", own)
	return own, nil
}

// writeRoot writes the files of an image: the program, and the few files that
// programs expect on a system.
func writeRoot(w io.Writer, program string, l layout) error {
	t := tar.NewWriter(w)
	add := func(name string, mode int64, size int64) error {
		h := &tar.Header{Name: name, Mode: mode, Size: size, Typeflag: tar.TypeReg}
		if strings.HasSuffix(name, "/") {
			h.Typeflag = tar.TypeDir
		}
		if slices.Contains(l.dirs, name) {
			h.Uid = l.owner
			h.Gid = l.owner
		}
		return t.WriteHeader(h)
	}
	for _, d := range append([]string{"./", "etc/", "usr/", "usr/bin/", "var/", "var/lib/"}, l.dirs...) {
		if err := add(d, 0o755, 0); err != nil {
			return err
		}
	}
	if err := add("tmp/", 0o1777, 0); err != nil {
		return err
	}
	for name, text := range map[string]string{
		"etc/passwd": "root:x:0:0:root:/:/sbin/nologin\nnobody:x:65534:65534:nobody:/:/sbin/nologin\n",
		"etc/group":  "root:x:0:\nnogroup:x:65534:\n",
	} {
		if err := add(name, 0o644, int64(len(text))); err != nil {
			return err
		}
		if _, err := io.WriteString(t, text); err != nil {
			return err
		}
	}
	f, err := os.Open(program)
	if err != nil {
		return err
	}
	defer f.Close()
	st, err := f.Stat()
	if err != nil {
		return err
	}
	if err := add("usr/bin/"+filepath.Base(program), 0o755, st.Size()); err != nil {
		return err
	}
	if _, err := io.Copy(t, f); err != nil {
		return err
	}
	return t.Close()
}

// digest returns a file's SHA-256, hex.
func digest(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	h := sha256.New()
	_, err = io.Copy(h, f)
	return fmt.Sprintf("%x", h.Sum(nil)), err
}
