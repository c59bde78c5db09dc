package hosts

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
	"orch/engine/api"
	"orch/internal/testneed"
)

//orch:covers playbooks/compose engine/clusterapi/draft agent/runtime/projectfolder
//orch:covers cmd/e2e/hosts/testdata/checkouts.txtar

// outcome is what the users of a stack see of a change.
type outcome struct {
	exit     int
	order    string
	isPinned bool
	serves   string
}

// changedStack is a Compose project with one service. Version N has N in the variable V and in conf.d/site.conf.
type changedStack struct {
	name, keys string
	page       string             // that shows the version
	differs    map[string]outcome // by release: the outcome after the upgrade, if it isn't the release's own
}

const startFirst, stopFirst = "start-first", "stop-first"

var changedStacks = []changedStack{
	{name: "plain", keys: "image: " + e2e.Image + ", environment: [V]", page: "env?name=V"},
	{name: "scratch", keys: "image: scratchy:1, environment: [V]", page: "env?name=V"},
	{name: "readonly", keys: "image: " + e2e.Image + ", volumes: [./conf.d:/conf.d:ro]", page: confPage},
	{name: "data", keys: "image: " + e2e.Image + ", environment: [V], volumes: [/data]", page: "env?name=V"},
	{name: "conf", keys: "image: " + e2e.Image + ", volumes: [./conf.d:/conf.d]", page: confPage,
		differs: map[string]outcome{"3b560f2": {0, stopFirst, true, "2"}}}, // that release doesn't deliver edits
	{name: "site", keys: `image: "site:${V}"`, page: "file?path=/public/version",
		differs: map[string]outcome{"2a761d3": {0, stopFirst, true, "2"}}}, // that release deletes a VOLUME's data
}

const confPage = "file?path=/conf.d/site.conf"

const volumeImages = `cd "$(mktemp -d)"
printf 'FROM %s\nVOLUME /tmp\n' "$0" >Dockerfile && docker build -qt scratchy:1 .
printf 'FROM %s\nCOPY version /public/\nVOLUME /public\n' "$0" >Dockerfile
for v in 1 2 3; do echo $v >version && docker build -qt site:$v .; done`

// The commits of the releases whose first change after an upgrade is tested. Add each new one to releasesSince020.
var (
	releasesBefore020 = []string{"2a761d3", "3b560f2"}
	releasesSince020  = []string{"0ec9466c", "e7df584f"}
)

// TestFirstChangeAfterAnUpgrade has a release deploy the same stacks to two clusters, and upgrades one of them. Then it
// makes one ordinary change to each stack on both, without a terminal, and compares the outcomes.
func TestFirstChangeAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	for _, release := range slices.Concat(releasesBefore020, releasesSince020) {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			program := buildRelease(t, release)
			w := newDockerHosts(t, 2)
			stays := runner{w, w.Hosts[0], filepath.Join(w.Dir, release, "orch")}
			e2e.Must(t, os.Mkdir(filepath.Dir(stays.program), 0o755))
			e2e.CopyProgram(t, program, stays.program)
			pinned, upgraded := runner{w, w.Hosts[1], stays.program}, runner{w, w.Hosts[1], w.Program()}
			for _, r := range []runner{stays, pinned} {
				r.createCluster()
				for name, got := range r.deployAll(1) {
					require.Equal(t, "1", got.serves, name)
				}
			}

			containers := func() string { return upgraded.shell("docker ps -q") }
			recordsDeliveries := slices.Contains(releasesSince020, release)
			if recordsDeliveries {
				pinned.deployShallowClone("mkdir conf.d; echo 1 >conf.d/old.conf")
			}
			before := containers()
			w.Kill(upgraded.host)
			w.Start(upgraded.host)
			w.Eventually("the cluster is upgraded", func() bool {
				var info struct{ Cluster struct{ Version int } }
				return w.Ask(upgraded.host, &info, "cluster", "info") && info.Cluster.Version == api.CommandSet
			})
			upgraded.deployAll(1)
			require.Equal(t, before, containers(), "an upgrade and unchanged files restart nothing")

			want := stays.deployAll(2)
			t.Logf("with %s: %+v", release, want)
			for _, s := range changedStacks {
				if other, differs := s.differs[release]; differs {
					require.NotEqual(t, want[s.name], other)
					want[s.name] = other
				}
			}
			require.Equal(t, want, upgraded.deployAll(2))

			got, _ := runner{w, stays.host, w.Program()}.deploy("plain", 3, "")
			require.Equal(t, outcome{0, startFirst, false, "3"}, got, "a new CLI with the release's engine")

			if recordsDeliveries {
				upgraded.renamesInAShallowClone()
			}
			upgraded.followAdviceAboutImages()
			if release == "2a761d3" {
				pinned.keepsUnknownVolumes(upgraded)
			} else {
				upgraded.mergesEdits()
			}
		})
	}
}

func (r runner) followAdviceAboutImages() {
	const without = "x-orch-keep-image-volumes: false"
	_, said := r.deploy("site", 3, "")
	e2e.Says(r.T, said, `hides the image's changes to "version"`, without)
	for _, name := range []string{"site", "scratch"} {
		got, said := r.deploy(name, 3, without)
		require.Equal(r.T, outcome{0, startFirst, false, "3"}, got, name)
		require.NotContains(r.T, said, "image's")
	}
}

func (r runner) keepsUnknownVolumes(newer runner) {
	newer.deploy("site", 2, "")
	r.get("site", "file?path=/public/upload&add=kept")
	got, _ := r.deploy("site", 2, "environment: [A=b]", "--yes")
	require.Zero(r.T, got.exit)
	require.Equal(r.T, "kept", r.get("site", "file?path=/public/upload"))
}

func (r runner) mergesEdits() {
	got, _ := r.deploy("conf", 3, "command: [fail, broken]")
	require.NotZero(r.T, got.exit)
	r.Eventually("the old task has its file back", func() bool { return r.get("conf", confPage) == "2" })

	r.get("conf", "file?path=/conf.d/state&add=kept")
	got, _ = r.deploy("conf", 4, "")
	require.Equal(r.T, outcome{0, stopFirst, true, "4"}, got)
	require.Equal(r.T, "kept", r.get("conf", "file?path=/conf.d/state"))

	r.get("conf", confPage+"&add=own")
	got, said := r.deploy("conf", 5, "")
	require.Equal(r.T, "4own", got.serves)
	e2e.Says(r.T, said, `lacks the project's changes to "site.conf", which a task has changed too`)

	r.shell("echo new >/tmp/conf/conf.d/new.conf")
	_, said = r.deploy("conf", 5, "")
	e2e.Says(r.T, said, `doesn't get the project's changes to "new.conf"`, "`orch cp FILE conf/web.1:/conf.d/FILE`")
	const newPage = "file?path=/conf.d/new.conf"
	require.Empty(r.T, r.get("conf", newPage))
	e2e.Must(r.T, r.orch(5, "cp", "/tmp/conf/conf.d/new.conf", "conf/web.1:/conf.d/new.conf").Run())
	e2e.Must(r.T, r.orch(5, "service", "restart", "conf/web").Run())

	r.shell(`cd /tmp/conf; git init -q; git add .; git -c user.name=ci -c user.email=ci@example.com commit -qm new
		rm conf.d/new.conf; mv .git ../conf.git`)
	_, said = r.deploy("conf", 5, "")
	e2e.Says(r.T, said, "is unchanged", "`--prune web:/conf.d/new.conf`")
	require.Equal(r.T, "new", r.get("conf", newPage))

	r.shell("mv /tmp/conf.git /tmp/conf/.git")
	r.deploy("conf", 5, "")
	require.Empty(r.T, r.get("conf", newPage), "Git shows the deletion")
	require.Equal(r.T, "new\n", r.shell("cat /var/lib/orch/project-folders/*/trash/*/new.conf"))
	e2e.Must(r.T, r.orch(5, "rollback", "conf", "--yes").Run())
	require.Equal(r.T, "new", r.get("conf", newPage))
}

// renamesInAShallowClone continues with a project whose conf.d has old.conf.
func (r runner) renamesInAShallowClone() {
	require.Equal(r.T, "next.conf\n", r.deployShallowClone("mv conf.d/old.conf conf.d/next.conf"))

	// Only this checkout knows that Git ignores the file.
	r.shell("cd /tmp/origin; echo local.conf >.git/info/exclude; echo 1 >conf.d/local.conf")
	e2e.Must(r.T, r.orch(1, "run", "-d", "/tmp/origin/compose.yml").Run())
	require.Equal(r.T, "last.conf\nlocal.conf\n", r.deployShallowClone("mv conf.d/next.conf conf.d/last.conf"))
}

// deployShallowClone commits what a script changes in a project, deploys a clone without history, as GitHub Actions
// makes it by default, and lists the volume of its folder conf.d.
func (r runner) deployShallowClone(change string) string {
	const file = "{name: cloned, services: {web: {image: %q, pull_policy: never, volumes: [./conf.d:/conf.d]}}}"
	r.shell(`git init -q /tmp/origin; cd /tmp/origin; echo "$0" >compose.yml; eval "$1"
		git add .; git -c user.name=ci -c user.email=ci@example.com commit -qm change
		rm -rf /tmp/clone; git clone -q --depth 1 file:///tmp/origin /tmp/clone`, fmt.Sprintf(file, e2e.Image), change)
	e2e.Must(r.T, r.orch(1, "run", "-d", "/tmp/clone/compose.yml").Run())
	return r.shell(`ls "$(docker volume ls --filter name=cloned --format '{{.Mountpoint}}')"`)
}

// buildRelease returns the program of a commit in this repository's history.
func buildRelease(t *testing.T, commit string) string {
	testneed.Time(t)
	testneed.That(t, "the repository's history", e2e.Command(t, "git", "cat-file", "-e", commit).Run())
	dir := t.TempDir()
	e2e.Must(t, e2e.Command(t, "sh", "-ec", `git -C "$0" archive "$1" | tar -xC "$2"
		CGO_ENABLED=0 go build -C "$2" -trimpath -ldflags '-s -w' -o orch ./cmd/orch`, e2e.Root, commit, dir).Run())
	return filepath.Join(dir, "orch")
}

// runner is a CI job that deploys to the cluster of one host. It has a context, so projects aren't mounted from there.
type runner struct {
	*world
	host    *testhosts.Host
	program string
}

func (r runner) shell(script string, args ...string) string {
	out, err := e2e.On(r.T, r.host, "sh", append([]string{"-ec", script}, args...)...).Output()
	e2e.Must(r.T, err)
	return string(out)
}

func (r runner) createCluster() {
	r.shell(volumeImages, e2e.Image)
	r.shell(`export ORCH_HOME=/var/lib/orch ORCH_CONTEXT=local
		"$0" cluster init --advertise "$1"; "$0" operator add ci --role admin --out /tmp/ci.json`,
		r.program, r.host.Addr)
}

func (r runner) orch(version int, args ...string) *e2e.Cmd {
	cmd := e2e.On(r.T, r.host, r.program, args...)
	cmd.Env = append(cmd.Env, "ORCH_CONTEXT=/tmp/ci.json", "V="+strconv.Itoa(version))
	return cmd
}

func changedStackNamed(name string) (s changedStack, port int) {
	i := slices.IndexFunc(changedStacks, func(s changedStack) bool { return s.name == name })
	return changedStacks[i], 8090 + i
}

// get returns a page of a stack, or "".
func (r runner) get(stack, page string) string {
	_, port := changedStackNamed(stack)
	out, _ := e2e.On(r.T, r.host, "curl", "-fsm", "10", fmt.Sprintf("127.0.0.1:%d/%s", port, page)).Output()
	return strings.TrimSpace(string(out))
}

// deploy deploys a version of a stack with further keys. It may be called concurrently.
func (r runner) deploy(name string, version int, keys string, flags ...string) (got outcome, said string) {
	s, port := changedStackNamed(name)
	file := fmt.Sprintf(`services: {web: {%s, ports: ["%d:8888"], pull_policy: never, restart: always,
  deploy: {update_config: {monitor: 2s, failure_action: rollback}}, %s}}`, s.keys, port, keys)
	const write = `mkdir -p "$0/conf.d"; printf "$1" >"$0/conf.d/site.conf"; echo "$2" >"$0/compose.yml"`
	if err := e2e.On(r.T, r.host, "sh", "-ec", write, "/tmp/"+name, strconv.Itoa(version), file).Run(); err != nil {
		r.Error(err)
	}
	cmd := r.orch(version, append([]string{"run", "-d", "/tmp/" + name + "/compose.yml"}, flags...)...)
	out, _ := cmd.CombinedOutput()
	var inspected [1]struct {
		Service struct {
			Spec struct {
				Update struct{ Order string }
				Task   struct{ Mounts []any }
			}
		}
	}
	if text, _ := r.orch(version, "service", "inspect", name+"/web").Output(); json.Unmarshal(text, &inspected) != nil {
		r.Errorf("cannot inspect %s: %s", name, text)
	}
	is := inspected[0].Service.Spec
	got = outcome{cmd.ProcessState.ExitCode(), is.Update.Order, len(is.Task.Mounts) > 0, r.get(name, s.page)}
	return got, string(out)
}

func (r runner) deployAll(version int) map[string]outcome {
	outcomes, all := make([]outcome, len(changedStacks)), map[string]outcome{}
	var work sync.WaitGroup
	for i, s := range changedStacks {
		work.Go(func() { outcomes[i], _ = r.deploy(s.name, version, "") })
	}
	work.Wait()
	for i, s := range changedStacks {
		all[s.name] = outcomes[i]
	}
	return all
}
