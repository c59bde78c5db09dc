package hosts

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/agent/image/registrytest"
	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
	"orch/internal/testneed"
)

//orch:covers agent/runtime/docker/digest* engine/clusterapi/draft/refresh* engine/image/refresh engine/image/tagcheck
//orch:covers engine/image/tags

const refreshedShop = `web = service(
    "web", image = %q, replicas = 3, ports = [port(8888, publish = 9090, protocol = "http")],
    health = health.http("/health", port = 8888, interval = "500ms"), update = rollout(monitor = "2s"),
    refresh = refresh("00:00-24:00", min_age = "0s"),
)
stack("shop", services = [web])
`

// publisher pushes images for two platforms under one tag of a real registry with token authentication.
type publisher struct {
	*world
	registry *registrytest.Distribution
	program  []byte
}

func newPublisher(w *world) *publisher {
	first := w.Hosts[0]
	gateway := first.Addr[:strings.LastIndex(first.Addr, ".")] + ".1"
	tokens, err := net.Listen("tcp", gateway+":0")
	e2e.Must(w.T, err)
	registry, err := registrytest.StartDistribution(w.Context(), registrytest.DistributionConfig{
		Dir: w.Dir, Host: first.Addr + ":5000", Tokens: tokens,
		Command: func(program string, args ...string) *exec.Cmd { return first.Command(w.Context(), program, args...) },
	})
	e2e.Must(w.T, err)
	w.Cleanup(registry.Close)
	w.allowPlainRegistry(registry.Host)
	return &publisher{w, registry, []byte(e2e.Read(w.T, filepath.Join(w.Dir, "testserver")))}
}

func (p *publisher) image() string { return p.registry.Host + "/private/shop:1" }

// push moves the tag. The image for the hosts responds with version, and has the given fault. That for the other
// platform only differs by otherVersion.
func (p *publisher) push(version, fault, otherVersion string) {
	own := registrytest.Image{
		Files: map[string][]byte{"testserver": p.program},
		Config: map[string]any{
			"Entrypoint": []string{"/testserver"}, "Env": []string{"TAG=" + version, "FAULT=" + fault},
		},
	}
	other := registrytest.Image{Platform: "linux/arm64", Files: map[string][]byte{"version": []byte(otherVersion)}}
	if runtime.GOARCH == "arm64" {
		other.Platform = "linux/amd64"
	}
	_, err := p.registry.Push(p.Context(), "private/shop", "1", own, other)
	e2e.Must(p.T, err)
}

func (p *publisher) usage() registrytest.Usage {
	usage, err := p.registry.Usage()
	e2e.Must(p.T, err)
	return usage
}

// awaitChecks waits until the tag has been checked a few more times.
func (p *publisher) awaitChecks() {
	until := p.usage().Checks + 3
	p.Eventually("the tag is checked", func() bool { return p.usage().Checks >= until })
}

// outcomes returns how the stack's releases have ended, oldest first.
func (p *publisher) outcomes() (all []string) {
	var releases []struct{ Outcome string }
	p.Ask(p.Hosts[0], &releases, "stack", "releases", "shop")
	for _, r := range releases {
		all = append([]string{r.Outcome}, all...)
	}
	return all
}

func (p *publisher) awaitOutcomes(want ...string) {
	p.Helper()
	isReached := func() bool { return fmt.Sprint(p.outcomes()) == fmt.Sprint(want) }
	require.True(p.T, e2e.Becomes(5*time.Minute, isReached), "the releases are %v, want %v", p.outcomes(), want)
}

func TestPatchesArriveByThemselves(t *testing.T) {
	t.Parallel()
	testneed.Programs(t, registrytest.DistributionProgram)
	w := newHosts(t, testhosts.Options{Docker: true})
	p, first := newPublisher(w), w.Hosts[0]
	w.Form()
	login := w.Command(first, "registry", "login", p.registry.Host, "-u", registrytest.User, "--password-stdin")
	login.Stdin = strings.NewReader(registrytest.Password + "\n")
	e2e.Must(t, login.Run())
	w.Orch(first, "image", "checks", "5s")
	p.push("v1", "", "v1")
	playbook := filepath.Join(w.Dir, "shop.star")
	e2e.Must(t, os.WriteFile(playbook, fmt.Appendf(nil, refreshedShop, p.image()), 0o644))
	w.Orch(first, "deploy", playbook)

	t.Log("a tag that stays costs no pull, and an image for another platform is no patch")
	pulls := p.usage().Pulls
	p.awaitChecks()
	require.Equal(t, pulls, p.usage().Pulls)
	p.push("v1", "", "v2")
	p.awaitChecks()
	require.Regexp(t, `shop:1 +web .*current`, w.Orch(first, "image", "outdated"))
	require.Len(t, p.outcomes(), 1)

	t.Log("a good image arrives without a failed request")
	clients := w.load(9090, 1, false, w.Hosts...)
	p.push("v2", "", "v2")
	p.awaitOutcomes("succeeded", "succeeded")
	w.more(clients, 100)
	w.none(clients)
	require.Positive(t, clients.answers["v2"])
	e2e.Says(t, w.Orch(first, "deploy", playbook), "release 2 is unchanged")

	t.Log("a bad one is rolled back once, and not even another leader tries it again")
	clients = w.load(9090, 1, false, w.Hosts...)
	p.push("v3", "crash", "v3")
	p.awaitOutcomes("succeeded", "succeeded", "rolled_back")
	w.none(clients)
	leader, _ := w.Leader()
	w.Kill(leader)
	w.Start(leader)
	w.Whole()
	p.awaitChecks()
	require.Len(t, p.outcomes(), 3)
	e2e.Says(t, w.Orch(first, "image", "outdated", "-o", "json"), "outdated", "the stack has tried the newer image")

	t.Log("the next good one arrives again")
	p.push("v4", "", "v4")
	p.awaitOutcomes("succeeded", "succeeded", "rolled_back", "succeeded")
	w.Doctor(first).Healed()
	t.Logf("the registry got %+v", p.usage())
}
