package hosts

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
	"orch/internal/testneed"
)

//orch:covers README.md docs/*.md playbooks/examples

// withoutStandIn has a text of each complete playbook that can't be deployed here, and what it would need.
var withoutStandIn = map[string]string{
	"authelia/authelia":      "Authelia",
	"prometheus.example.com": "Prometheus",
	"NPM_TOKEN":              "the reader's Dockerfile",
	"shop-db:1":              "a database that elects its primary",
	"nightly = refresh(":     "a registry, as in TestPatchesArriveByThemselves",
}

// guideImages creates the stand-ins. The reader's own programs respond with 200 on each port that the guides give them.
// $1 is the folder of this machine's PostgreSQL.
const guideImages = `testdata/nginx-images.sh
sh -e testdata/postgres-image.sh postgres:17 "$1"
docker build -t shop:1 -t shop:2 - <<'END'
FROM nginx:1.30
RUN echo 'server { listen 80; listen 8000; return 200; }' >/etc/nginx/conf.d/default.conf
END`

// TestGuides deploys each complete playbook of the README and the guides, and the examples that these images suffice
// for. A block of code with a title is part of a recipe, which a test of its own follows.
func TestGuides(t *testing.T) {
	t.Parallel()
	testneed.Programs(t, "apt-get", "dpkg-deb", "busybox", "setpriv", "python3", "curl")
	w := newDockerHosts(t, 1)
	h := w.Hosts[0]
	postgresHosts{recipes{preset: preset{world: w}}}.docker(h, guideImages, installedPostgres(t))
	w.Orch(h, "cluster", "init", "--advertise", h.Addr)

	// The text around the playbooks asks for these.
	manual := e2e.OpenManual(t)
	compose := writeForHosts(w, "docker-compose.yml", manual.Block(t, "image: shop:${TAG:-2}"))
	w.Orch(h, "secret", "create", "shop-db-password", writeForHosts(w, "password", "example-example"))
	gateway := h.Addr[:strings.LastIndex(h.Addr, ".")] + ".1"
	heartbeat, _ := (&laptop{World: w.World}).startChat(gateway)
	env := []string{"HEARTBEAT_URL=" + heartbeat, "DB_PASSWORD=example-example"}

	run := func(name string, deploy func(guideReader)) {
		t.Run(name, func(t *testing.T) {
			r := guideReader{w.on(t), env}
			defer r.removeAll()
			deploy(r)
			r.Doctor(h).Healed()
		})
	}
	for _, s := range completeSnippets(t) {
		run(s.place, func(r guideReader) {
			if strings.Contains(s.code, `external("infra/`) {
				r.deployText(manual.Block(r.T, `stack("infra"`))
			}
			if strings.Contains(s.code, `param("pr"`) {
				r.deployText(s.code, "--set", "pr=12")
			} else {
				r.deployText(s.code)
			}
		})
	}
	run("compose.md", func(r guideReader) { r.deploy(compose) })
	run("volumes.md", func(r guideReader) {
		page := e2e.Manual(e2e.Read(r.T, e2e.Root+"/docs/volumes.md"))
		r.deployText(page.Block(r.T, "postgres:17") + `stack("shop", services = [db])`)
	})
	for _, name := range []string{"autoscale", "blue_green", "canary", "database", "environments", "instances"} {
		run(name+".star", func(r guideReader) {
			r.deployText(e2e.Read(r.T, e2e.Root+"/playbooks/examples/"+name+".star"))
		})
	}
}

// snippet is a playbook on a page.
type snippet struct {
	place string // PAGE:LINE
	code  string
}

var (
	untitledPlaybook = regexp.MustCompile("(?s)```python\n(.*?)```")
	declaresStack    = regexp.MustCompile(`(?m)^stack\(`)
)

// completeSnippets returns the playbooks that declare a stack, apart from those in withoutStandIn.
func completeSnippets(t *testing.T) []snippet {
	pages, err := filepath.Glob(e2e.Root + "/docs/*.md")
	require.NoError(t, err)
	var all []snippet
	for _, page := range append(pages, e2e.Root+"/README.md") {
		text := e2e.Read(t, page)
		for _, match := range untitledPlaybook.FindAllStringSubmatchIndex(text, -1) {
			code := text[match[2]:match[3]]
			line := 1 + strings.Count(text[:match[0]], "\n")
			if declaresStack.MatchString(code) {
				all = append(all, snippet{fmt.Sprintf("%s:%d", filepath.Base(page), line), code})
			}
		}
	}
	for text, missing := range withoutStandIn {
		before := len(all)
		all = slices.DeleteFunc(all, func(s snippet) bool { return strings.Contains(s.code, text) })
		require.Len(t, all, before-1, "exactly one playbook should need %s", missing)
	}
	return all
}

var (
	imageArgument = regexp.MustCompile(`(?m)(^ +|, )image = `)
	imageKey      = regexp.MustCompile(`(?m)^( +)image: `)
	routeHost     = regexp.MustCompile(`route\("[^,)]*`)
)

// writeForHosts writes a file of the project shop, and returns its path. The only differences from the page are that
// neither a registry nor a public CA is asked.
func writeForHosts(w *world, name, text string) string {
	text = imageArgument.ReplaceAllString(text, `${1}pull = "never", image = `)
	text = imageKey.ReplaceAllString(text, "${1}pull_policy: never\n$0")
	text = routeHost.ReplaceAllString(text, `$0, tls = "internal"`)
	return (&laptop{World: w.World}).write(filepath.Join(w.Dir, "shop", name), text)
}

// guideReader deploys to a cluster of one host.
type guideReader struct {
	*world
	env []string // that the reader has set
}

func (r guideReader) deployText(playbook string, flags ...string) {
	r.deploy(writeForHosts(r.world, "shop.star", playbook), flags...)
}

func (r guideReader) deploy(path string, flags ...string) {
	cmd := r.Command(r.Hosts[0], append([]string{"deploy", path}, flags...)...)
	cmd.Env = append(cmd.Env, r.env...)
	require.NoError(r, cmd.Run())
}

// removeAll also removes the volumes, so that each database has to be initialized.
func (r guideReader) removeAll() {
	for _, stack := range slices.Backward(r.names("stack")) { // shop uses the network of infra
		r.Remove(stack)
		r.Eventually("the stack is gone", func() bool { return !slices.Contains(r.names("stack"), stack) })
	}
	for _, volume := range r.names("volume") {
		r.Orch(r.Hosts[0], "volume", "rm", volume, "--yes")
	}
}

// firstCell matches the name in a row of a table, but not in its head or a note.
var firstCell = regexp.MustCompile(`(?m)^([a-z]\S*)  `)

// names returns the names of all stacks or volumes.
func (r guideReader) names(kind string) []string {
	var all []string
	for _, match := range firstCell.FindAllStringSubmatch(r.Orch(r.Hosts[0], kind, "ls"), -1) {
		all = append(all, match[1])
	}
	return all
}
