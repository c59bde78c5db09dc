package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"orch/agent/image"
	"orch/cmd/internal/testhosts"
	"orch/internal/bytesize"
)

// images measures how images get from a laptop to three nodes. A step that fails is an error.
func images(ctx context.Context, c Config, rounds int) (f figures, err error) {
	_, noRegistry := exec.LookPath(registryProgram)
	if c.skips(ctx, noRegistry, "images") {
		return nil, nil
	}
	set, err := testhosts.Up(ctx, 4, testhosts.Options{Docker: true})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, set.Close()) }()
	size := int64(cmp.Or(c.Megabytes, 2000)) * 1e6
	l, err := newLaptop(ctx, set, c.Orch, size/8)
	if err != nil {
		return nil, err
	}
	defer l.cluster.saveLogs(ctx)
	for _, step := range []struct {
		name string
		run  func() error
	}{
		{"a changed layer", func() error { return changedLayer(ctx, l, rounds, &f) }},
		{"a lost engine", func() error { return lostEngine(ctx, l, &f) }},
		{"unchanged source", func() error { return unchangedSource(ctx, l, &f) }},
		{"a large push", func() error { return largePush(ctx, l, size, &f) }},
	} {
		fmt.Fprintf(os.Stderr, "bench: images: %s …\n", step.name)
		if err := step.run(); err != nil {
			return f, fmt.Errorf("%s: %w", step.name, err)
		}
	}
	return f, nil
}

// changedLayer gets images with a new top layer to all nodes, in turn with orch, with Docker alone, and through a
// registry. The first round sends the base, and doesn't count.
func changedLayer(ctx context.Context, l *laptop, rounds int, f *figures) error {
	registry, stop, err := startRegistry(ctx, l)
	if err != nil {
		return err
	}
	defer stop()
	var saves, loads, ours, theirs []time.Duration
	var sent, registrySent, compressed []int64
	for range 1 + rounds {
		if err := l.buildNext(ctx, appImage); err != nil {
			return err
		}
		id, gzipped, err := l.inspect(ctx, appImage)
		if err != nil {
			return err
		}
		started := time.Now()
		if err := l.host.Command(ctx, "docker", "save", appImage).Run(); err != nil {
			return fmt.Errorf("docker save: %w", err)
		}
		saves, compressed = append(saves, time.Since(started)), append(compressed, gzipped)

		bytes, err := l.sentDuring(func() error {
			all, ctx := errgroup.WithContext(ctx)
			started := time.Now()
			all.Go(func() error {
				_, err := l.orch(ctx, "run", "--set", "image="+appImage)
				return err
			})
			all.Go(func() error {
				err := awaitImage(ctx, l.cluster.world, l.cluster.Hosts, id)
				ours = append(ours, time.Since(started))
				return err
			})
			return all.Wait()
		})
		if err != nil {
			return err
		}
		sent = append(sent, bytes)

		load, err := loadNextLayer(ctx, l)
		if err != nil {
			return err
		}
		loads = append(loads, load)

		name := fmt.Sprintf("%s/app:%d", registry, l.version)
		if err := l.buildNext(ctx, name); err != nil {
			return err
		}
		bytes, err = l.sentDuring(func() error {
			started := time.Now()
			err := pushAndPull(ctx, l, name)
			theirs = append(theirs, time.Since(started))
			return err
		})
		if err != nil {
			return err
		}
		registrySent = append(registrySent, bytes)
	}
	bytes, layer := median(sent[1:]), median(compressed[1:])
	f.add("bytes from the laptop for a changed layer",
		fmt.Sprintf("%s, %.2f times gzip", bytesize.Format(bytes), float64(bytes)/float64(layer)),
		fmt.Sprintf("gzip %s; docker push %s", bytesize.Format(layer), bytesize.Format(median(registrySent[1:]))),
		"at most 1.05 times")
	save, peer := median(saves[1:]), median(theirs[1:])
	f.add("a changed layer on three nodes, after the build", short(median(ours[1:])),
		fmt.Sprintf("docker save %s; push and pulls %s", short(save), short(peer)), "at most "+short(save+peer*12/10))
	load := median(loads[1:])
	f.add("its floor: docker save, then docker load of the layer", short(save+load), "the loads "+short(load), "")
	return nil
}

// awaitImage waits until the hosts' Dockers have a stored image.
func awaitImage(ctx context.Context, w *world, hosts []*testhosts.Host, id string) error {
	for _, h := range hosts {
		if err := poll(ctx, 2*time.Minute, 20*time.Millisecond, func(ctx context.Context) (bool, error) {
			err := w.ask(ctx, h, http.MethodGet, "/images/"+image.Tag(id)+"/json", nil, nil)
			return err == nil, err
		}); err != nil {
			return fmt.Errorf("the image doesn't reach %s: %w", h.Name, err)
		}
	}
	return nil
}

// lostEngine kills each engine in turn as soon as a push has been acknowledged. The image is lost unless the other two
// nodes load it without another push.
func lostEngine(ctx context.Context, l *laptop, f *figures) error {
	lost := 0
	for i, h := range l.cluster.Hosts {
		if err := l.buildNext(ctx, appImage); err != nil {
			return err
		}
		pushed, err := l.orch(ctx, "build", "--set", "image="+appImage, "-o", "json")
		if err != nil {
			return err
		}
		id, err := pushed.imageID()
		if err = errors.Join(err, h.KillAll("orch")); err != nil {
			return err
		}
		var deployed errgroup.Group
		var again printed
		deployed.Go(func() error { // it may meet an election, and ends only once the engine is back
			return poll(ctx, 3*time.Minute, 250*time.Millisecond, func(ctx context.Context) (bool, error) {
				out, err := l.orch(ctx, "run", "--set", "image="+appImage)
				again.log += out.log
				return err == nil, err
			})
		})
		missing := awaitImage(ctx, l.cluster.world, l.cluster.but(i), id)
		if err := errors.Join(l.cluster.start(ctx, h), l.cluster.whole(ctx), deployed.Wait()); err != nil {
			return err
		}
		if missing != nil || again.hasPushed() {
			fmt.Fprintf(os.Stderr, "bench: lost an image with %s: %v\n%s", h.Name, missing, again.log)
			lost++
		}
	}
	f.add("acknowledged images lost with one engine of three", fmt.Sprint(lost), "each engine killed once", "0")
	return nil
}

// unchangedSource deploys from source, empties the laptop's Docker, and deploys again.
func unchangedSource(ctx context.Context, l *laptop, f *figures) error {
	if _, err := l.orch(ctx, "run", "--yes"); err != nil {
		return err
	}
	if _, err := l.host.RunDocker(ctx, "image", "prune", "--all", "--force"); err != nil {
		return err
	}
	before, err := containerIDs(ctx, l.cluster.Hosts)
	if err != nil {
		return err
	}
	var out printed
	var took time.Duration
	bytes, err := l.sentDuring(func() (err error) {
		started := time.Now()
		out, err = l.orch(ctx, "run")
		took = time.Since(started)
		return err
	})
	if err != nil {
		return err
	}
	after, err := containerIDs(ctx, l.cluster.Hosts)
	if err != nil {
		return err
	}
	replaced := slices.DeleteFunc(slices.Clone(before), func(id string) bool { return slices.Contains(after, id) })
	f.add("unchanged source, empty build cache",
		fmt.Sprintf("%d builds, %d pushes, %d of %d tasks replaced", strings.Count(out.log, "Building "),
			strings.Count(out.log, "Pushed "), len(replaced), len(before)),
		fmt.Sprintf("%s of requests in %s", bytesize.Format(bytes), short(took)), "0, 0, 0")
	return nil
}

// containerIDs returns the running containers of some hosts.
func containerIDs(ctx context.Context, hosts []*testhosts.Host) (ids []string, err error) {
	for _, h := range hosts {
		out, err := h.RunDocker(ctx, "ps", "--quiet")
		if err != nil {
			return nil, err
		}
		ids = append(ids, strings.Fields(out)...)
	}
	return ids, nil
}
