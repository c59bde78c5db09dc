package hosts

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
)

//orch:covers agent/dataplane agent/image agent/runtime/docker engine/dispatch engine/image cmd/internal/build
//orch:covers cmd/internal/push

// ownDocker starts a Docker that is no node's, for an operator's machine, and returns its DOCKER_HOST.
func ownDocker(t *testing.T) string {
	set, err := testhosts.Up(t.Context(), 1, testhosts.Options{Docker: true})
	e2e.Must(t, err)
	t.Cleanup(func() { e2e.Must(t, set.Close()) })
	return "unix://" + set.Hosts[0].Docker
}

// developer has an application's source, a Docker of their own, and a context of the cluster.
type developer struct {
	*world
	home, dir, docker string
}

const (
	appPlaybook = `stack("app", services = [service("web", image = build("app"), mode = "global", stop_grace = "1s",
    drain = "0s", ports = [port(8888, publish = 9090)], update = rollout(parallelism = 3, monitor = "0s"),
    health = health.http("/health", port = 8888, interval = "200ms"))])
`
	appDockerfile = "FROM scratch\nCOPY testserver /\nCOPY version /\nENTRYPOINT [\"/testserver\"]\n"
)

func newDeveloper(w *world) *developer {
	d := &developer{world: w, home: w.TempDir(), dir: w.TempDir(), docker: ownDocker(w.T)}
	d.write("app.star", []byte(appPlaybook))
	d.write("app/Dockerfile", []byte(appDockerfile))
	e2e.CopyProgram(w.T, filepath.Join(w.Dir, "testserver"), filepath.Join(d.dir, "app", "testserver"))
	file := filepath.Join(w.Dir, "developer.json")
	w.Orch(w.Hosts[0], "operator", "add", "developer", "--role", "admin", "--out", file)
	d.orch("context", "import", "prod", file)
	d.orch("context", "use", "prod")
	return d
}

// part returns a part of a test that the developer carries out.
func (d *developer) part(name string, do func(*developer)) part {
	return part{name, func(w *world) { do(&developer{w, d.home, d.dir, d.docker}) }}
}

func (d *developer) write(name string, content []byte) {
	d.Helper()
	path := filepath.Join(d.dir, name)
	e2e.Must(d.T, os.MkdirAll(filepath.Dir(path), 0o755))
	e2e.Must(d.T, os.WriteFile(path, content, 0o644))
}

func (d *developer) command(ctx context.Context, args ...string) *e2e.Cmd {
	cmd := e2e.Logged(d.T, exec.CommandContext(ctx, d.Program(), args...))
	cmd.Dir = d.dir
	cmd.Env = []string{"HOME=" + d.home, "DOCKER_HOST=" + d.docker, "PATH=" + os.Getenv("PATH")}
	return cmd
}

func (d *developer) try(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(d.Context(), 2*e2e.Awaited)
	defer cancel()
	out, err := d.command(ctx, args...).CombinedOutput()
	return string(out), err
}

func (d *developer) orch(args ...string) string {
	d.Helper()
	out, err := d.try(args...)
	e2e.Must(d.T, err)
	return out
}

// refused runs a command that must fail with these words.
func (d *developer) refused(words string, args ...string) {
	d.Helper()
	out, err := d.try(args...)
	if err == nil {
		d.Fatalf("orch %s succeeded", strings.Join(args, " "))
	}
	e2e.Says(d.T, out, words)
}

// deploy changes the top layer of the image, deploys it, and checks that the hosts run it.
func (d *developer) deploy(version string, on ...*testhosts.Host) string {
	d.Helper()
	d.write("app/version", []byte(version))
	out := d.orch("deploy", "app.star", "--yes")
	d.runs(version, on...)
	return out
}

// runs waits until the task on each of the hosts has this version in its image.
func (d *developer) runs(version string, on ...*testhosts.Host) {
	d.Helper()
	for _, h := range on {
		d.Eventually(h.Name+" runs version "+version, func() bool {
			ids := slices.Collect(maps.Keys(d.Containers("app", h)))
			if len(ids) != 1 {
				return false
			}
			archive, _ := e2e.Command(d.T, "docker", "-H", "unix://"+h.Docker,
				"cp", ids[0]+":/version", "-").Output() // the container may have ended
			return bytes.Contains(archive, []byte(version))
		})
	}
}

// pruneDocker removes all images that no running container uses.
func (d *developer) pruneDocker(host string) {
	d.Helper()
	for _, what := range [][]string{{"container", "prune", "-f"}, {"image", "prune", "-af"}} {
		prune := e2e.Command(d.T, "docker", append([]string{"-H", host}, what...)...)
		if out, err := prune.CombinedOutput(); err != nil {
			d.Fatalf("docker %s: %v\n%s", what, err, out)
		}
	}
}

func (d *developer) pruneNodes() {
	for _, h := range d.Hosts {
		d.pruneDocker("unix://" + h.Docker)
	}
}

// layerFolder is where an engine keeps layers.
const layerFolder = "/var/lib/orch/layers"

// layerFiles returns the sizes of the files in an engine's folder of layers, by their paths.
func layerFiles(h *testhosts.Host) map[string]int64 {
	all := map[string]int64{}
	_ = filepath.WalkDir(h.Path(layerFolder), func(path string, e fs.DirEntry, err error) error { // it never fails
		if err != nil || e.IsDir() {
			return nil // files come and go
		}
		if info, err := e.Info(); err == nil {
			all[path] = info.Size()
		}
		return nil
	})
	return all
}

func layerBytes(h *testhosts.Host) (sum int64) {
	for _, size := range layerFiles(h) {
		sum += size
	}
	return sum
}

// replicated waits until every engine has every image.
func (d *developer) replicated() {
	d.Helper()
	d.Eventually("all engines have all images", func() bool {
		var list struct{ Images []struct{ Engines []string } }
		return d.Ask(d.Hosts[0], &list, "image", "ls") && len(list.Images) > 0 &&
			!slices.ContainsFunc(list.Images, func(i struct{ Engines []string }) bool { return len(i.Engines) != 3 })
	})
}

// TestBuiltImagesOnHosts takes an application from its source to three hosts that have no registry.
func TestBuiltImagesOnHosts(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	d := newDeveloper(w)
	w.parts(
		d.part("only what has changed is built and sent", (*developer).sendsChanges),
		d.part("a failed build", (*developer).failsToBuild),
		d.part("a flipped bit and pruned nodes", (*developer).rollsBackPastDamage),
		d.part("an engine killed during and after a push", (*developer).losesEngines),
		d.part("promotion", (*developer).promotes),
		d.part("a full disk", (*developer).fillsDisks),
		d.part("engines without layers", (*developer).losesLayers),
	)
}

func (d *developer) sendsChanges() {
	d.write("app/version", []byte("v-first"))
	if out, _ := d.try("plan", "app.star"); strings.Contains(out, "Step 1/") || layerBytes(d.Hosts[0]) > 0 {
		d.Error("a plan has built or pushed")
	}
	e2e.Says(d.T, d.deploy("v-first", d.Hosts...), "2 of 2 layers")
	e2e.Says(d.T, d.deploy("v-second", d.Hosts...), "1 of 2 layers")

	before := d.Containers("app", d.Hosts...)
	d.pruneDocker(d.docker) // as on a fresh CI runner
	out := d.deploy("v-second", d.Hosts...)
	if strings.Contains(out, "Step 1/") || strings.Contains(out, "Pushed") {
		d.Error("unchanged source was built or pushed")
	}
	if after := d.Containers("app", d.Hosts...); !maps.Equal(before, after) {
		d.Errorf("unchanged source has replaced tasks: %v, then %v", before, after)
	}
}

func (d *developer) failsToBuild() {
	before := d.orch("stack", "releases", "app", "-o", "json")
	d.write("app/Dockerfile", []byte(appDockerfile+"COPY absent /\n"))
	d.refused("absent", "deploy", "app.star")
	d.write("app/Dockerfile", []byte(appDockerfile))
	if after := d.orch("stack", "releases", "app", "-o", "json"); after != before {
		d.Error("a failed build has changed the releases")
	}
}

func (d *developer) rollsBackPastDamage() {
	d.replicated()
	for _, h := range d.Hosts[:2] {
		for path, size := range layerFiles(h) {
			content := []byte(e2e.Read(d.T, path))
			content[size/2] ^= 1
			e2e.Must(d.T, os.WriteFile(path, content, 0o600))
		}
	}
	d.pruneNodes()
	d.orch("rollback", "app", "--yes")
	d.runs("v-first", d.Hosts...)
}

func (d *developer) losesEngines() {
	const size = 96 << 20
	large := make([]byte, size)
	_, _ = rand.Read(large) // it never fails
	d.write("app/version", append(large, "v-large"...))
	before := map[*testhosts.Host]int64{}
	for _, h := range d.Hosts {
		before[h] = layerBytes(h)
	}
	var out bytes.Buffer
	build := d.command(d.Context(), "build", "app.star")
	build.Stdout, build.Stderr = &out, &out
	e2e.Must(d.T, build.Start())
	var receiver *testhosts.Host
	d.Eventually("an engine receives the layer", func() bool {
		i := slices.IndexFunc(d.Hosts, func(h *testhosts.Host) bool { return layerBytes(h) > before[h]+1<<20 })
		if i >= 0 {
			receiver = d.Hosts[i]
		}
		return i >= 0
	})
	d.Kill(receiver)
	if err := build.Wait(); err != nil {
		d.Fatalf("the push has not survived its engine: %v\n%s", err, &out)
	}
	// Only the other two have acknowledged it, so one of them is the only holder now.
	others := d.But(receiver)
	d.Kill(others[0])
	d.Start(receiver)
	d.Start(others[0])
	d.Whole()
	if out := d.orch("deploy", "app.star", "--yes"); strings.Contains(out, "Pushed") {
		d.Error("an acknowledged image was pushed again")
	}
	d.runs("v-large", d.Hosts...)
	d.replicated()
}

// promotes deploys what another stack has built, without Docker, and runs it after that stack is gone.
func (d *developer) promotes() {
	d.write("app/version", []byte("v-tested"))
	d.write("staging.star", []byte(`stack("staging", services = [service("web", image = build("app"), replicas = 0)])`))
	d.orch("deploy", "staging.star")
	d.docker = "unix://" + filepath.Join(d.dir, "absent")
	plan, _ := d.try("plan", "app.star") // it exits with 3
	e2e.Says(d.T, plan, "taken from stack staging")
	plan, _ = d.try("plan", "app.star", "--out", "app.plan")
	e2e.Says(d.T, plan, "Taking build:app", "taken from stack staging")
	d.write("app/version", []byte("v-untested"))
	d.refused("has no image of this source", "deploy", "app.star", "--images-from", "staging")
	d.orch("stack", "rm", "staging", "--yes")
	d.orch("deploy", "--plan", "app.plan")
	d.runs("v-tested", d.Hosts...)
}

func (d *developer) fillsDisks() {
	inside := func(h *testhosts.Host, args ...string) {
		if out, err := e2e.On(d.T, h, args[0], args[1:]...).CombinedOutput(); err != nil {
			d.Fatalf("%s: %v\n%s", args, err, out)
		}
	}
	for _, h := range d.Hosts {
		inside(h, "mount", "-t", "tmpfs", "-o", "size=1m", "full", layerFolder)
	}
	d.write("app/version", []byte("v-roomy"))
	d.refused("has 0 B to spare", "deploy", "app.star")
	for _, h := range d.Hosts {
		inside(h, "umount", "--lazy", layerFolder)
	}
	d.deploy("v-roomy", d.Hosts...)
}

// losesLayers deletes the layers of all engines, as a restore from a backup does.
func (d *developer) losesLayers() {
	d.deploy("v-last", d.Hosts...)
	d.Kill(d.Hosts...)
	for _, h := range d.Hosts {
		e2e.Must(d.T, os.RemoveAll(h.Path(layerFolder)))
	}
	d.pruneNodes()
	for _, h := range d.Hosts {
		d.Start(h)
	}
	d.Whole()
	for _, h := range d.Hosts {
		d.Eventually("nodes supply the running image to "+h.Name, func() bool { return layerBytes(h) > 1<<20 })
	}
	before := d.orch("stack", "releases", "app", "-o", "json")
	d.refused("no engine", "rollback", "app", "--yes")
	if after := d.orch("stack", "releases", "app", "-o", "json"); after != before {
		d.Error("a refused rollback has changed the releases")
	}
	d.deploy("v-roomy", d.Hosts...) // its source brings it back
}

// TestBuiltImagesBehindNATOnHosts: a worker behind NAT that joins after the push gets the image, too.
func TestBuiltImagesBehindNATOnHosts(t *testing.T) {
	t.Parallel()
	w := newHosts(t, testhosts.Options{Docker: true, NAT: 1})
	lead := w.Hosts[0]
	w.Orch(lead, "cluster", "init", "--advertise", lead.Addr)
	d := newDeveloper(w)
	d.deploy("v-first", lead)
	token := strings.TrimSpace(w.Orch(lead, "cluster", "token", "-q", "worker"))
	for _, h := range w.Hosts[1:] {
		w.Orch(h, "join", "--token", token, lead.Addr)
	}
	d.runs("v-first", w.Hosts...)
	d.deploy("v-second", w.Hosts...)
	e2e.Says(t, d.orch("image", "ls"), fmt.Sprint(len(w.Hosts)), "build:app")
	w.Doctor(lead).Healed()
}
