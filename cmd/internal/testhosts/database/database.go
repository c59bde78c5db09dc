// Package database runs PostgreSQL under load in a cluster of three test hosts, and moves it while parts of the cluster
// are killed. Tests and benchmarks share it. Its methods are for one goroutine.
package database

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"golang.org/x/sync/errgroup"

	"orch/cmd/internal/testhosts"
	"orch/engine/api"
	"orch/internal/wake"
)

// The ids of the database's service and of its volume.
const (
	Service = "db/postgres"
	Volume  = "db/data"
)

// Port is where all hosts publish the database.
const Port = "15432"

const (
	image = "orch-test/postgres:1"
	// patience bounds each wait for the cluster.
	patience = 2 * time.Minute
	// rowsPerMB is how many rows of the table "filler" take a million bytes, with their index.
	rowsPerMB = 834
)

//go:embed image.sh
var imageScript string

var playbook = `stack("db", services = [service(
    "postgres", image = "` + image + `", command = ["/start"], user = "70:70",
    mounts = [mount(volume("data", owner = "70:70"), "/data")], ports = [port(5432, publish = ` + Port + `)],
    stop_signal = "SIGINT", stop_grace = "15s", drain = "0s",
    health = health.tcp(5432, interval = "500ms"), update = rollout(monitor = "1s"),
)])
`

// Database is a deployed PostgreSQL with a client that keeps writing to it.
type Database struct {
	set    *testhosts.Set
	binary string
	load   *load
}

// Missing returns an error if this machine lacks what the image is made of.
func Missing() error {
	_, err := installed()
	return err
}

func installed() (dir string, err error) {
	servers, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	if _, err := exec.LookPath("busybox"); err != nil || len(servers) == 0 {
		return "", errors.New("PostgreSQL or BusyBox is missing: run `apt-get install postgresql busybox`")
	}
	return filepath.Dir(filepath.Dir(servers[len(servers)-1])), nil
}

// Start deploys a database with a table of the given size on hosts that form a cluster, and starts the load. binary is
// the path of orch on the hosts.
func Start(ctx context.Context, set *testhosts.Set, binary string, megabytes int) (*Database, error) {
	d := &Database{set: set, binary: binary}
	path := filepath.Join(set.Dir, "db.star")
	if err := errors.Join(loadImage(ctx, set), os.WriteFile(path, []byte(playbook), 0o644)); err != nil {
		return nil, err
	}
	if _, err := d.Orch(ctx, "run", path); err != nil {
		return nil, err
	}
	return Attach(ctx, set, binary, megabytes)
}

// Attach is like Start for a database that the caller has deployed, from the files of WriteFiles and at Port.
func Attach(ctx context.Context, set *testhosts.Set, binary string, megabytes int) (*Database, error) {
	d := &Database{set: set, binary: binary, load: &load{rows: megabytes * rowsPerMB}}
	for _, h := range set.Hosts {
		d.load.addrs = append(d.load.addrs, net.JoinHostPort(h.Addr, Port))
	}
	if err := await(ctx, "the database answers", func() error {
		_, err := d.Query(ctx, "SELECT 1")
		return err
	}); err != nil {
		return nil, err
	}
	_, err := d.Query(ctx, fmt.Sprintf(`CREATE TABLE written (id bigint PRIMARY KEY);
		CREATE TABLE filler WITH (fillfactor = 90) AS
			SELECT id, 0 AS updates, repeat(md5(id::text), 31) AS text FROM generate_series(1, %d) id;
		CREATE UNIQUE INDEX ON filler (id)`, d.load.rows))
	if err == nil {
		_, err = d.Query(ctx, "VACUUM (FREEZE, ANALYZE)")
	}
	if err == nil {
		_, err = d.Query(ctx, "CHECKPOINT")
	}
	if err != nil {
		return nil, err
	}
	d.load.start(ctx)
	return d, nil
}

// Close stops the load.
func (d *Database) Close() { d.load.stop() }

// WriteFiles writes the files of the image as a tar archive. /start runs the database in /data, as the user 70.
func WriteFiles(ctx context.Context, archive string) error {
	dir, err := installed()
	if err == nil {
		_, err = testhosts.Output(exec.CommandContext(ctx, "sh", "-ec", imageScript, "sh", dir, archive))
	}
	return err
}

func loadImage(ctx context.Context, set *testhosts.Set) error {
	archive := filepath.Join(set.Dir, "postgres.tar")
	if err := WriteFiles(ctx, archive); err != nil {
		return err
	}
	var all errgroup.Group
	for _, h := range set.Hosts {
		all.Go(func() error {
			_, err := h.RunDocker(ctx, "import", archive, image)
			return err
		})
	}
	return all.Wait()
}

// Orch runs a command on the first host, and returns its output.
func (d *Database) Orch(ctx context.Context, args ...string) (string, error) {
	out, err := d.set.Hosts[0].Orch(ctx, d.binary, args...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("orch %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return string(out), nil
}

// Query runs statements on a connection of their own, and returns the first column of their rows.
func (d *Database) Query(ctx context.Context, sql string) ([]string, error) {
	c, err := dial(ctx, d.load.addrs[0], patience, patience)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.Query(sql, 10*time.Minute)
}

// Place is where the database's volume is.
type Place struct {
	Host      *testhosts.Host
	Others    []*testhosts.Host
	Dir       string               // on Host
	Operation *api.VolumeOperation // the newest one
}

// Place returns where the volume is.
func (d *Database) Place(ctx context.Context) (Place, error) {
	list, err := d.set.Hosts[0].Client().ListVolumes(ctx, connect.NewRequest(&api.ListVolumesRequest{}))
	if err != nil {
		return Place{}, err
	}
	for _, v := range list.Msg.Volumes {
		i := slices.IndexFunc(d.set.Hosts, func(h *testhosts.Host) bool { return h.Name == v.Node })
		if v.Id == Volume && v.Row.GetTrash() == nil && i >= 0 {
			return Place{
				Host: d.set.Hosts[i], Others: slices.Concat(d.set.Hosts[i+1:], d.set.Hosts[:i]),
				Dir: "/var/lib/docker/volumes/" + v.Place + "/_data", Operation: v.Row.GetOperation(),
			}, nil
		}
	}
	return Place{}, fmt.Errorf("the cluster has no volume %s", Volume)
}

// Pause runs do, and returns the longest time in which no write was acknowledged, until writes succeed again.
func (d *Database) Pause(ctx context.Context, do func() error) (time.Duration, error) {
	if err := d.AwaitWrites(ctx, 20); err != nil {
		return 0, err
	}
	d.load.takeLongestPause()
	if err := do(); err != nil {
		return 0, err
	}
	err := d.AwaitWrites(ctx, 20)
	return d.load.takeLongestPause(), err
}

// AwaitWrites waits until a number of further writes were acknowledged.
func (d *Database) AwaitWrites(ctx context.Context, count int) error {
	before, _ := d.load.acknowledged()
	return await(ctx, "the database accepts writes", func() error {
		if now, err := d.load.acknowledged(); len(now) < len(before)+count {
			return errors.Join(fmt.Errorf("%d of %d were acknowledged", len(now)-len(before), count), err)
		}
		return nil
	})
}

// Lost returns how many rows were acknowledged since the start, and how many of them the database doesn't have.
func (d *Database) Lost(ctx context.Context) (acknowledged, lost int, err error) {
	want, _ := d.load.acknowledged()
	var have []string
	if err := await(ctx, "the rows are read", func() (err error) {
		have, err = d.Query(ctx, "SELECT id FROM written")
		return err
	}); err != nil {
		return 0, 0, err
	}
	slices.Sort(have)
	for _, id := range want {
		if _, ok := slices.BinarySearch(have, fmt.Sprint(id)); !ok {
			lost++
		}
	}
	return len(want), lost, nil
}

// await retries until try succeeds.
func await(ctx context.Context, what string, try func() error) error {
	for deadline := time.Now().Add(patience); ; wake.Sleep(ctx, 100*time.Millisecond) {
		err := try()
		if err == nil {
			return nil
		} else if ctx.Err() != nil || time.Now().After(deadline) {
			return fmt.Errorf("gave up waiting until %s: %w", what, err)
		}
	}
}
