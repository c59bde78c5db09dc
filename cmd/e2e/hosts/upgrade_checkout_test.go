package hosts

import (
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
	"orch/engine/api"
	"orch/internal/testneed"
)

//orch:covers playbooks/compose engine/clusterapi/draft agent/runtime/projectfolder
//orch:covers cmd/e2e/hosts/testdata/checkouts.txtar

// TestFirstChangeFromAnotherCheckout has a release deploy a repository with each kind of stack to two clusters, and
// upgrades one of them. Then a CI job changes each stack from a fresh, shallow clone in another folder. The exit codes,
// what the stacks serve and all of their data must be the same on both clusters.
func TestFirstChangeFromAnotherCheckout(t *testing.T) {
	t.Parallel()
	testneed.Programs(t, "restic", "apt-get", "dpkg-deb", "curl", "git")
	for _, release := range releasesSince020 {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			changeFromAnotherCheckout(t, release)
		})
	}
}

func changeFromAnotherCheckout(t *testing.T, release string) {
	repository, err := txtar.ParseFile("testdata/checkouts.txtar")
	e2e.Must(t, err)
	program := buildRelease(t, release)
	w := newDockerHosts(t, 2)
	released := filepath.Join(w.Dir, "released", "orch")
	e2e.Must(t, os.Mkdir(filepath.Dir(released), 0o755))
	e2e.CopyProgram(t, program, released)

	stays := pipeline{runner{w, w.Hosts[0], released}, repository}
	pinned := pipeline{runner{w, w.Hosts[1], released}, repository}
	upgraded := pipeline{runner{w, w.Hosts[1], w.Program()}, repository}
	for _, p := range []pipeline{stays, pinned} {
		p.createClusterWithDatabases()
		p.checkOut(1)
		for stack, result := range p.runAll(1, "deploy") {
			require.Zero(t, result.exit, stack)
		}
		for stack, result := range p.runAll(1, "write") {
			require.Zero(t, result.exit, stack)
		}
	}

	w.Kill(upgraded.host)
	w.Start(upgraded.host)
	w.Eventually("the cluster is upgraded", func() bool {
		var info struct{ Cluster struct{ Version int } }
		return w.Ask(upgraded.host, &info, "cluster", "info") && info.Cluster.Version == api.CommandSet
	})

	assert.Equal(t, stays.change(2), upgraded.change(2))
	assert.Equal(t, stays.change(3), pinned.change(3), "a CI job that still has the release's CLI")
}

// pipeline deploys the repository of testdata/checkouts.txtar to the cluster of one host.
type pipeline struct {
	runner
	repository *txtar.Archive
}

// scriptResult is the exit code of a script and what it has printed to stdout.
type scriptResult struct {
	exit   int
	output string
}

func (p pipeline) createClusterWithDatabases() {
	postgresHosts{recipes{preset: preset{world: p.world}}}.docker(p.host, `testdata/wordpress-images.sh
		testdata/postgres-saved-images.sh "$0/$1.tar" "$2" "" && docker load -i "$0/$1.tar"`, p.host.Name, writerImage)
	p.createCluster()
	p.shell("mkdir /opt/backups")
	e2e.Must(p.T, p.orch(1, "backup", "target", "add", "offsite", "/opt/backups", "--save-key", "/tmp/recovery").Run())
}

func checkoutOf(version int) string { return "/tmp/runner-" + strconv.Itoa(version) }

// checkOut commits a version of the repository, and clones it without its history, as GitHub Actions does by default.
func (p pipeline) checkOut(version int) {
	placeholders := strings.NewReplacer("@V@", strconv.Itoa(version), "@IMAGE@", e2e.Image)
	for _, file := range p.repository.Files {
		const write = `mkdir -p "${0%/*}"; printf %s "$1" >"$0"`
		p.shell(write, "/tmp/origin/"+file.Name, placeholders.Replace(string(file.Data)))
	}
	p.shell(`cd /tmp/origin; git init -q; git add .; git -c user.name=ci -c user.email=ci@example.com commit -qm change
		git clone -q --depth 1 file:///tmp/origin "$0"`, checkoutOf(version))
}

// runAll runs the script with a name in the folder of each stack, without a terminal, and returns the results by stack.
func (p pipeline) runAll(version int, script string) map[string]scriptResult {
	const run = `export PATH="${0%/*}:$PATH" ORCH_CONTEXT=/tmp/ci.json; cd "$1"; . ../library; . "./$2"`
	results := map[string]scriptResult{}
	var mu sync.Mutex
	var work sync.WaitGroup
	for _, file := range p.repository.Files {
		if path.Base(file.Name) != script {
			continue
		}
		stack := path.Dir(file.Name)
		work.Go(func() {
			cmd := e2e.On(p.T, p.host, "sh", "-ec", run, p.program, path.Join(checkoutOf(version), stack), script)
			output, _ := cmd.Output() // the exit code is a part of the result
			mu.Lock()
			defer mu.Unlock()
			results[stack] = scriptResult{cmd.ProcessState.ExitCode(), string(output)}
		})
	}
	work.Wait()
	return results
}

// change deploys a version of all stacks, and returns the exit code of each deployment with what it has left.
func (p pipeline) change(version int) map[string]scriptResult {
	p.checkOut(version)
	deployed := p.runAll(version, "deploy")
	results := map[string]scriptResult{}
	for stack, observed := range p.runAll(version, "observe") {
		assert.Zero(p.T, observed.exit, "cannot observe %s", stack)
		assert.Zero(p.T, deployed[stack].exit, "cannot deploy %s", stack)
		results[stack] = scriptResult{deployed[stack].exit, observed.output}
	}
	return results
}
