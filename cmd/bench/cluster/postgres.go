package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"connectrpc.com/connect"

	"orch/cmd/internal/testhosts"
	"orch/engine/api"
)

// postgresPlaybook has a writer on each host. It uses psql with the library's URL, so it has no timeouts, and appends
// each acknowledged row's id and timeline to its host's file.
const postgresPlaybook = `load("@orch//postgres.star", "postgres")
db = postgres("db", version = 17, instances = 3, settings = {"max_connections": param("connections", default = 100)})
WRITE = """while :; do psql -qAtX -v ON_ERROR_STOP=1 "$URL" >>"/acks/$NODE" <<'END'
CREATE TABLE IF NOT EXISTS rows (n bigserial, id uuid DEFAULT gen_random_uuid());
INSERT INTO rows DEFAULT VALUES RETURNING id, left(pg_walfile_name(pg_current_wal_lsn()), 8) \\watch 0.1
END
sleep 0.2; done"""
writer = service(
    "writer", image = db.image, entrypoint = ["sh", "-c", WRITE], mode = "global", init = True, stop_grace = "1s",
    env = {"URL": db.url, "NODE": task.node}, depends_on = [db.ready], update = rollout(monitor = "1s"),
    mounts = [bind(param("acks"), "/acks", pin = False), tmpfs("/var/lib/postgresql/data")],
)
stack("bench", services = db.services + [writer])
`

const (
	// postgresImageScript creates postgres:17. The path is from the top of the repository.
	postgresImageScript = "cmd/e2e/hosts/testdata/postgres-patroni-image.sh"
	patroniTTL          = 20 * time.Second // as in the library
)

// failovers measures @orch//postgres.star with three instances.
func failovers(ctx context.Context, c Config, rounds int) (f figures, err error) {
	if c.skips(ctx, nil, "postgres", "postgres-updates", "postgres-faults") {
		return nil, nil
	}
	fmt.Fprintln(os.Stderr, "bench: postgres …")
	set, err := testhosts.Up(ctx, 3, testhosts.Options{Docker: true})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, set.Close()) }()
	o, err := newOrch(newWorld(set), c.Orch)
	if err != nil {
		return nil, err
	}
	defer o.saveLogs(ctx)
	p := &patroni{orch: o, acks: newAcks(filepath.Join(set.Dir, "acks"), set.Hosts)}
	if err := p.create(ctx); err != nil {
		return nil, err
	}
	defer p.acks.follow(ctx)()
	defer p.report(&f)
	if c.has("postgres", "postgres-updates") {
		if err := p.updates(ctx, &f); err != nil {
			return f, err
		}
	}
	if c.has("postgres", "postgres-faults") {
		err = p.faults(ctx, rounds, &f)
	}
	return f, err
}

// patroni is a database of three members under load.
type patroni struct {
	*orch
	acks *acks

	lost          int // acknowledged rows
	asked, missed int // how often doctor ran while nothing committed, and how often it found nothing wrong then
}

func (p *patroni) create(ctx context.Context) error {
	image := exec.CommandContext(ctx, "sh", postgresImageScript, "postgres:17")
	image.Env = append(os.Environ(), "DOCKER_HOST=unix://"+p.Hosts[0].Docker)
	_, err := testhosts.Output(image)
	err = errors.Join(err, p.form(ctx), os.Mkdir(p.acks.dir, 0o755),
		os.WriteFile(p.playbook, []byte(postgresPlaybook), 0o644))
	if err != nil {
		return err
	}
	return p.release(ctx, 100)
}

func (p *patroni) release(ctx context.Context, connections int) error {
	return p.do(ctx, "run", p.playbook,
		"--set", "acks="+p.acks.dir, "--set", fmt.Sprint("connections=", connections))
}

func (p *patroni) report(f *figures) {
	f.add("acknowledged rows lost", fmt.Sprint(p.lost), fmt.Sprintf("%d acknowledged", len(p.acks.ids())), "0")
	f.add("doctor finds nothing wrong while nothing commits", fmt.Sprint(p.missed),
		fmt.Sprintf("%d runs in such a time", p.asked), "0")
}

// updates changes a setting that needs a restart, and then reboots each host in turn.
func (p *patroni) updates(ctx context.Context, f *figures) error {
	if err := p.settle(ctx); err != nil {
		return err
	}
	began, timeline := time.Now(), p.acks.timeline()
	if err := errors.Join(p.release(ctx, 110), p.settle(ctx)); err != nil {
		return fmt.Errorf("cannot update the database: %w", err)
	}
	f.add("an update: changes of primary", fmt.Sprint(p.acks.timeline()-timeline), "", "1")
	f.add("an update: longest gap between commits", short(p.acks.longestGap(began, nil)), "", "10s")
	var longest time.Duration
	timeline = p.acks.timeline()
	for _, h := range p.Hosts {
		began := time.Now()
		if err := errors.Join(p.reboot(ctx, h), p.settle(ctx)); err != nil {
			return fmt.Errorf("cannot reboot %s: %w", h.Name, err)
		}
		gap := p.acks.longestGap(began, h)
		fmt.Fprintf(os.Stderr, "bench:   reboot of %s: no commits for %s\n", h.Name, short(gap))
		longest = max(longest, gap)
	}
	f.add("a reboot of each host: longest gap between commits", short(longest),
		fmt.Sprintf("%d changes of primary", p.acks.timeline()-timeline), "10s")
	return nil
}

func (p *patroni) reboot(ctx context.Context, h *testhosts.Host) error {
	other := p.beside(h)
	if _, err := p.run(ctx, other, "", "node", "drain", h.Name, "--stop", "--wait"); err != nil {
		return err
	}
	if err := errors.Join(h.Crash(), p.boot(ctx, h), p.whole(ctx)); err != nil {
		return err
	}
	_, err := p.run(ctx, other, "", "node", "activate", h.Name)
	return err
}

func (p *patroni) boot(ctx context.Context, h *testhosts.Host) error {
	if err := h.Boot(ctx); err != nil {
		return err
	}
	return p.start(ctx, h)
}

// beside returns another host.
func (p *patroni) beside(h *testhosts.Host) *testhosts.Host {
	return p.Hosts[(slices.Index(p.Hosts, h)+1)%len(p.Hosts)]
}

// settle waits until doctor finds nothing wrong and all writers commit, and counts the rows that are missing.
func (p *patroni) settle(ctx context.Context) error {
	return poll(ctx, 5*time.Minute, time.Second, func(ctx context.Context) (bool, error) {
		began := time.Now()
		if out, err := p.run(ctx, p.Hosts[0], "", "doctor"); err != nil {
			return false, fmt.Errorf("%w %s", err, out)
		}
		tasks, err := p.tasks(ctx)
		if err != nil {
			return false, err
		}
		isUnready := func(t *api.Task) bool { return !t.Status.GetReady() }
		if len(tasks) != 3*len(p.Hosts) || slices.ContainsFunc(tasks, isUnready) {
			return false, errors.New("some tasks aren't ready")
		}
		if err := p.acks.await(ctx, began, nil); err != nil {
			return false, err
		}
		acknowledged := p.acks.ids()
		stored, err := p.run(ctx, p.Hosts[0], "", "exec", "bench/db", "--role", "primary", "--",
			"psql", "-qAtX", "-c", "SELECT id FROM rows")
		if err == nil {
			p.lost = countMissing(acknowledged, stored)
		}
		return err == nil, err
	})
}

// tasks returns the tasks that haven't ended, with the names of their nodes as NodeId.
func (p *patroni) tasks(ctx context.Context) ([]*api.Task, error) {
	list, err := p.Hosts[0].Client().ListTasks(ctx, connect.NewRequest(&api.ListTasksRequest{Stack: "bench"}))
	if err != nil {
		return nil, err
	}
	for _, t := range list.Msg.Tasks {
		t.NodeId = list.Msg.NodeNames[t.NodeId]
	}
	return list.Msg.Tasks, nil
}
