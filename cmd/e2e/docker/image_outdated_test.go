package docker

import (
	"os"
	"os/exec"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/agent/image/registrytest"
	"orch/agent/runtime/runtimetest"
	"orch/cmd/e2e"
	"orch/internal/testneed"
)

// A tag moves in a real registry with tokens: first for another platform, and then for the node's.
func TestOutdatedImages(t *testing.T) {
	testneed.Programs(t, registrytest.DistributionProgram)
	c := e2e.NewLocal(t)
	c.UseDocker()
	program, err := os.ReadFile(runtimetest.Build(t))
	e2e.Must(t, err)
	r, err := registrytest.StartDistribution(t.Context(), registrytest.DistributionConfig{Dir: t.TempDir()})
	e2e.Must(t, err)
	defer r.Close()
	created := time.Now().Add(-200 * 24 * time.Hour)
	push := func(own, other string) string {
		digest, err := r.Push(t.Context(), "app", "1",
			registrytest.Image{Files: map[string][]byte{"prog": program, "version": []byte(own)}, Created: created},
			registrytest.Image{Files: map[string][]byte{"version": []byte(other)}, Platform: "linux/s390x"})
		e2e.Must(t, err)
		return digest
	}
	pulls := func() int {
		usage, err := r.Usage()
		e2e.Must(t, err)
		return usage.Pulls
	}
	shows := func(pattern string) {
		t.Helper()
		c.Eventually("it shows "+pattern, func() bool {
			out, err := c.Command("image", "outdated").CombinedOutput()
			e2e.Must(t, err)
			return regexp.MustCompile(pattern).Match(out)
		})
	}
	image, first := r.Host+"/app:1", push("1", "1")
	t.Cleanup(func() {
		_ = c.Command("down").Run() // images can't be removed while containers use them
		_ = exec.Command("docker", "image", "rm", "-f", image, image+"@"+first).Run()
	})
	c.Start()
	c.Orch("image", "checks", "off")
	c.Orch("run", c.Write("shop.star", `stack("shop", services = [service("web", image = "`+image+`",
    entrypoint = ["/prog"], command = ["wait"], update = rollout(monitor = "0s"))])`))
	shows(`(?s)not checked.*are\soff`)

	deployed := pulls()
	c.Orch("image", "checks", "5s")
	shows(`(?s)200d +current.*six\smonths`)
	require.Equal(t, deployed, pulls())

	push("1", "2")
	c.Eventually("both indexes are read", func() bool { return pulls() == deployed+2 })
	shows(`200d +current`)

	push("2", "2")
	shows("(?s)200d +outdated +\\d+s\n.*`orch stack refresh shop`")
	require.Equal(t, deployed+3, pulls())

	r.Close()
	shows(`(?s)outdated.*have\sbeen\sfailing`)
}
