package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"orch/internal/testneed"
)

//orch:covers cmd/demo playbooks/tick.star

// These tests run real InfluxDB and Telegraf with a real orch from tick.star, on
// each runtime. The programs are built once, into the cache of `make demo`.

func TestTickOnProcesses(t *testing.T) {
	p, run := tick(t, "process")

	// An earlier demo was killed, and `orch down` can't stop its tasks.
	startAndKill(t, run)
	if err := os.WriteFile(filepath.Join(run.Home, "keys.json"), []byte("damaged"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := check(t, p, run); err != nil {
		t.Fatal(err)
	}
}

func TestTickOnDocker(t *testing.T) {
	p, run := tick(t, "docker")

	// An earlier demo had the other runtime, and was killed.
	_, earlier := tick(t, "process")
	earlier.Home, earlier.Port = run.Home, run.Port
	startAndKill(t, earlier)

	// The official image of InfluxDB can't start.
	p.Images = slices.Clone(tickImages)
	broken := "orch-demo/broken:" + rand.Text()
	if err := p.Docker.Import(t.Context(), broken, []string{`ENTRYPOINT ["/usr/bin/dashboard", "-unknown"]`},
		func(w io.Writer) error {
			return writeRoot(w, filepath.Join(p.Bin(), "dashboard"), layout{})
		}); err != nil {
		t.Fatal(err)
	}
	defer p.Docker.Remove(context.Background(), broken)
	p.Images[0].official, run.Params["influxdb_image"] = broken, broken
	var said strings.Builder
	p.Say = func(format string, args ...any) { fmt.Fprintf(&said, format+"\n", args...) }

	var cluster string
	inspect := run.Inspect
	run.Inspect = func(ctx context.Context) error {
		cluster = run.clusterID()
		if objects, err := p.Docker.Objects(ctx, cluster, "containers", "networks", "volumes"); len(objects) < 6 {
			return fmt.Errorf("Docker has %v (%v), want three containers, a network and two volumes", objects, err)
		}
		return inspect(ctx)
	}
	if err := check(t, p, run); err != nil {
		t.Fatal(err, said.String())
	}
	for _, want := range []string{"flag provided but not", "influxdb did not become ready", "replacing " + broken} {
		if !strings.Contains(said.String(), want) {
			t.Errorf("the demo did not say %q:\n%s", want, said.String())
		}
	}
	if left, err := p.Docker.Objects(t.Context(), cluster, "volumes"); err != nil || len(left) > 0 {
		t.Errorf("the demo left %v, %v", left, err)
	}
}

// startAndKill kills orch once the dashboard has points. Its tasks keep running.
func startAndKill(t *testing.T, run *Run) {
	if err := run.start(t.Output(), t.Output()); err != nil {
		t.Fatal(err)
	}
	if _, err := run.await(t.Context(), pointsTimeout); err != nil {
		t.Fatal(err)
	}
	if err := run.cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	<-run.exited
}

func check(t *testing.T, p *Preparer, run *Run) error {
	return Play(t.Context(), p, run, func(ctx context.Context) error { return run.Check(ctx, pointsTimeout, p.Docker) })
}

// tick prepares a run of tick.star with a runtime.
func tick(t *testing.T, runtime string) (*Preparer, *Run) {
	testneed.Time(t)
	user, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	p := &Preparer{Cache: filepath.Join(user, "orch", "demo"), Runtime: runtime, Build: true, Say: t.Logf}
	testneed.That(t, "the runtime "+runtime, p.chooseRuntime(t.Context()))
	params, err := p.Prepare(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	orch := filepath.Join(orchDir, "orch") // Go doesn't link it again if it is up to date
	if out, err := exec.Command("go", "build", "-o", orch, "orch/cmd/orch").CombinedOutput(); err != nil {
		t.Fatalf("cannot build orch: %v\n%s", err, out)
	}
	influx := freePort(t)
	params["influxdb_port"] = strconv.Itoa(influx)
	return p, &Run{
		Orch: orch, Playbook: "../../playbooks/tick.star", Params: params,
		Home: filepath.Join(t.TempDir(), "state"), Path: p.Bin(), Port: freePort(t), Say: t.Logf,
		Inspect: func(ctx context.Context) error {
			return telegrafWrites(ctx, fmt.Sprintf("http://127.0.0.1:%d", influx))
		},
	}
}

// telegrafWrites checks that InfluxDB has a recent reading of Telegraf's, and that
// a newer one arrives.
func telegrafWrites(ctx context.Context, influx string) error {
	first, err := lastUsage(ctx, influx)
	if err != nil {
		return err
	}
	if age := time.Since(first); age > time.Minute {
		return fmt.Errorf("Telegraf's last reading is %s old", age)
	}
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	again := time.NewTicker(200 * time.Millisecond)
	defer again.Stop()
	for {
		select {
		case <-ctx.Done():
			return fmt.Errorf("no reading came after that of %s", first)
		case <-again.C:
		}
		next, err := lastUsage(ctx, influx)
		if err != nil {
			return err
		}
		if next.After(first) {
			return nil
		}
	}
}

func lastUsage(ctx context.Context, influx string) (time.Time, error) {
	query := "SELECT last(usage_user) FROM cpu WHERE cpu = 'cpu-total'"
	q := url.Values{"db": {"telegraf"}, "epoch": {"ms"}, "q": {query}}
	var answer struct {
		Results []struct {
			Series []struct{ Values [][]json.Number }
		}
	}
	if err := getJSON(ctx, influx+"/query?"+q.Encode(), "", &answer); err != nil {
		return time.Time{}, err
	}
	for _, r := range answer.Results {
		for _, s := range r.Series {
			ms, err := s.Values[0][0].Int64()
			return time.UnixMilli(ms), err
		}
	}
	return time.Time{}, fmt.Errorf("InfluxDB at %s has no usage_user in cpu", influx)
}
