package cluster

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/prometheus/procfs"

	"orch/cmd/internal/testhosts"
	"orch/internal/imagearchive"
)

const (
	baseImage = "orch-bench/base:1"
	appImage  = "orch-bench/app:1"
)

// appPlaybook builds from source, or takes an image from the laptop's Docker.
const appPlaybook = `image = param("image", default = "")
stack(param("stack", default = "app"), services = [service(
    "web", image = build(image = image) if image else build("source"), stop_grace = "1s", drain = "0s",
    update = rollout(parallelism = 3, order = "start-first", monitor = "100ms"),
    **({"replicas": 1} if param("single", default = False) else {"mode": "global"})
)])
`

// laptop is an operator's machine beside a cluster of three engines. It has the source of an app, whose image is a
// base and a top layer with a real program, which happens to be the registry's.
type laptop struct {
	host    *testhosts.Host
	cluster *orch
	dir     string // of the playbook
	version int    // of the source
}

// newLaptop creates a cluster on all hosts but the last, which gets a context of it and a base image of a size.
func newLaptop(ctx context.Context, set *testhosts.Set, binary string, baseSize int64) (*laptop, error) {
	if err := set.Load(ctx, image1); err != nil {
		return nil, err
	}
	servers, last := *set, len(set.Hosts)-1
	servers.Hosts = set.Hosts[:last]
	o, err := newOrch(newWorld(&servers), binary)
	if err != nil {
		return nil, err
	}
	if err := o.form(ctx); err != nil {
		return nil, err
	}
	l := &laptop{host: set.Hosts[last], cluster: o, dir: filepath.Join(set.Dir, "app")}
	file, source := filepath.Join(set.Dir, "laptop.json"), filepath.Join(l.dir, "source")
	_, err = o.run(ctx, o.Hosts[0], "", "operator", "add", "laptop", "--role", "deploy", "--out", file)
	if err != nil {
		return nil, err
	}
	if _, err := l.command(ctx, "context", "import", "bench", file); err != nil {
		return nil, err
	}
	path, _ := exec.LookPath(registryProgram) // ReadFile reports its absence
	program, err := os.ReadFile(path)
	return l, errors.Join(err,
		os.MkdirAll(filepath.Join(source, "app"), 0o755),
		os.WriteFile(filepath.Join(source, "app", "program"), program, 0o755),
		os.WriteFile(filepath.Join(source, "Dockerfile"), []byte("FROM "+baseImage+"\nCOPY app /app\n"), 0o644),
		os.WriteFile(filepath.Join(l.dir, "app.star"), []byte(appPlaybook), 0o644),
		l.importImage(ctx, baseImage, baseSize))
}

// printed is the output of a command.
type printed struct{ out, log string }

func (p printed) hasPushed() bool { return strings.Contains(p.log, "Pushed ") }

// imageID returns the image in the output of `orch build -o json`.
func (p printed) imageID() (string, error) {
	var built []struct{ ID string }
	if err := json.Unmarshal([]byte(p.out), &built); err != nil || len(built) != 1 {
		return "", fmt.Errorf("unexpected output of orch build: %q", p.out)
	}
	return built[0].ID, nil
}

// orch runs a command of orch on the app's playbook.
func (l *laptop) orch(ctx context.Context, command string, flags ...string) (printed, error) {
	args := []string{"--context", "bench", command, filepath.Join(l.dir, "app.star")}
	return l.command(ctx, append(args, flags...)...)
}

func (l *laptop) command(ctx context.Context, args ...string) (printed, error) {
	cmd := l.host.Command(ctx, l.cluster.binary, args...)
	var out, log bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &log
	// These folders are the host's own.
	cmd.Env = append(cmd.Env, "HOME=/root", "XDG_CACHE_HOME=", "ORCH_CONFIG=/root/config", "ORCH_HOME=/root/data")
	err := cmd.Run()
	if err != nil {
		err = fmt.Errorf("orch %s: %w: %s%s", strings.Join(args, " "), err, &out, &log)
	}
	return printed{out.String(), log.String()}, err
}

// importImage creates an image of one layer, with the test server and size bytes that can't be compressed.
func (l *laptop) importImage(ctx context.Context, name string, size int64) error {
	server, err := os.ReadFile(filepath.Join(l.cluster.Dir, "testserver"))
	if err != nil {
		return err
	}
	cmd := l.host.Command(ctx, "docker", "import", "--change", `ENTRYPOINT ["/testserver"]`, "-", name)
	var seed [32]byte
	copy(seed[:], name)
	cmd.Stdin = io.MultiReader(
		tarFile("testserver", int64(len(server)), bytes.NewReader(server)),
		tarFile("ballast", size, rand.NewChaCha8(seed)), bytes.NewReader(make([]byte, 1024)))
	_, err = testhosts.Output(cmd)
	return err
}

// tarFile returns an entry of a tar archive, with its padding.
func tarFile(name string, size int64, content io.Reader) io.Reader {
	var header bytes.Buffer
	_ = tar.NewWriter(&header).WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: size}) // the header is valid
	return io.MultiReader(&header, io.LimitReader(content, size), bytes.NewReader(make([]byte, -size&511)))
}

// buildNext changes the source, and builds it with Docker.
func (l *laptop) buildNext(ctx context.Context, name string) error {
	l.version++
	source := filepath.Join(l.dir, "source")
	if err := os.WriteFile(filepath.Join(source, "app", "version"), fmt.Append(nil, l.version), 0o644); err != nil {
		return err
	}
	_, err := l.host.RunDocker(ctx, "build", "--tag", name, source)
	return err
}

// save returns the archive of one of the laptop's images. The caller closes it.
func (l *laptop) save(ctx context.Context, name string) (*imagearchive.Archive, error) {
	cmd := l.host.Command(ctx, "docker", "save", name)
	saved, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return nil, err
	}
	archive, readErr := imagearchive.Read(saved, l.dir)
	if err := errors.Join(readErr, saved.Close(), cmd.Wait()); err != nil {
		if archive != nil {
			_ = archive.Close() // it was never read
		}
		return nil, fmt.Errorf("docker save: %w", err)
	}
	return archive, nil
}

// inspect returns the id that orch gives an image, and the size of its top layer after gzip at the default level.
func (l *laptop) inspect(ctx context.Context, name string) (id string, gzipped int64, err error) {
	archive, err := l.save(ctx, name)
	if err != nil {
		return "", 0, err
	}
	defer archive.Close()
	image := archive.Images[0]
	var compressed bytes.Buffer
	w := gzip.NewWriter(&compressed)
	_, err = copyLayer(w, image, len(image.DiffIDs)-1)
	err = errors.Join(err, w.Close())
	return image.ID, int64(compressed.Len()), err
}

// sentDuring returns how many bytes left the laptop's network interface during do, with the headers of all protocols.
func (l *laptop) sentDuring(do func() error) (int64, error) {
	before, err := l.sent()
	if err == nil {
		err = do()
	}
	if err != nil {
		return 0, err
	}
	after, err := l.sent()
	return after - before, err
}

func (l *laptop) sent() (int64, error) {
	pids, err := l.host.Processes("dockerd") // any process in the host's network namespace will do
	if err != nil || len(pids) == 0 {
		return 0, errors.Join(err, errors.New("the laptop's Docker has ended"))
	}
	p, err := procfs.NewProc(pids[0])
	if err != nil {
		return 0, err
	}
	links, err := p.NetDev()
	return int64(links["eth0"].TxBytes), err
}
