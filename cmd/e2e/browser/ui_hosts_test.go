package browser

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
	"orch/internal/testneed"
	"orch/internal/wake"
)

// An operator clicks through all views of a cluster of three during a canary and after a failed release. Then the
// leader's node is lost. On a phone, the operator finds out why a service is down, and promotes the canary.
func TestUIOnHosts(t *testing.T) {
	testneed.Programs(t, "chromium", "restic")
	w := e2e.NewWorld(t)
	lead, rest := w.Leader()
	h := rest[0]
	canary := deployScenario(w, h, lead)
	sendRequests(t, "http://"+h.Addr+":9095/")

	p := sharedPage(t, h.Addr, "https://orch.test")
	p.reach()
	link := strings.TrimSpace(w.Orch(h, "cluster", "ui", "link", "ann"))
	p.open(link)
	p.shows("cannot read config.json")
	p.shows("acme/web:1.4.2 → acme/web:1.5.0")
	p.inspect("overview", screen{360, 800}, screen{1280, 800}, screen{3840, 2160})
	p.shows("release 1 is serving and healthy; release 2 was rolled back")
	p.click(`#attention a[href^="/task/blog/app."]`)
	p.until(`byId("log")?.innerText.includes("cannot read config.json")`)
	p.tour([]stop{
		{"stack-failed", "/stack/blog", "cannot read config.json"}, {"", "/service/blog/app", "acme/blog:5.1"},
		{"rollout-failed", "/rollout/blog/app", "acme/blog:5.2"},
		{"nodes", "/nodes", "engine, leader"}, {"node", "/node/" + lead.Name, "blog/uploads"},
		{"routes", "/routes", "shop.test"},
		{"jobs", "/jobs", "shop/report"}, {"job", "/job/shop/report", "sent 42 invoices"},
		{"volumes", "/volumes", "blog/uploads"}, {"volume", "/volume/shop/data", "Restore"},
		{"backups", "/backups", "shop/data"}, {"images", "/images", "Pulled from registries"},
		{"secrets", "/secrets", "db-password"}, {"events", "/events", "blog"},
		{"", "/", "Networks"}, {"stacks", "/stacks", "shop.test"}, {"stack", "/stack/shop", "Dependencies"},
		{"", "/service/shop/web", "9095 on every node"},
	})
	p.click("#environment-summary")
	p.shows("<secret db-password>")
	p.shows("Memory")
	p.inspect("service")
	p.tour([]stop{
		{"task", "/task/shop/web.3%231", "Console"}, {"", "/service/shop/web", "Latest rollout"},
		{"", "/rollout/shop/web", `r.wait_signal("promote")`},
	})
	p.until(`["old", "new"].every(side => byId("version:" + side + ":figures")?.innerText.includes("0%"))`)
	if screenshots != "" { // a line needs some samples
		p.until(`document.querySelector(".plot path.new")?.getAttribute("d").split("L").length > 5`)
	}
	p.inspect("rollout")
	p.illustrate("rollout")
	p.tour([]stop{{"", "/", "cannot read config.json"}})
	p.until(`document.querySelector(".comparison")?.innerText.match(/%/g)?.length === 2`)
	p.illustrate("overview")
	p.types("#query", "sho")
	p.shows("Show all")
	p.inspect("suggestions")
	p.presses("\r")
	p.shows("results for “sho”")
	p.inspect("search")

	p.tour([]stop{{"", "/", "3 of 3 up"}})
	w.Kill(lead)
	p.shows("Node " + lead.Name)
	p.shows("It has been down")
	p.use(`#attention a[href="/service/blog/app"]`, "")
	p.inspect("overview-lost")
	p.emulate(phone, "dark")
	p.illustrate("phone")
	p.tap(`#attention a[href="/service/blog/app"]`)
	p.isAt("/service/blog/app")
	p.reads("#verdict .notice", "Health: down")
	p.reads("#verdict .notice", lead.Name)
	p.inspect("service-lost")
	p.tour([]stop{
		{"nodes-lost", "/nodes", "down"}, {"node-lost", "/node/" + lead.Name, "been down"},
		{"", "/volumes", "blog/uploads"}, {"volume-lost", "/volume/blog/uploads", lead.Name}, {"", "/", "2 of 3 up"},
	})

	w.Start(lead)
	w.Whole()
	p.until(`document.body.innerText.includes("3 of 3 up") && byId("status").hidden`)
	p.emulate(phone, "light")
	p.tap(promoteButton)
	p.reads(".message", `received the signal "promote"`)
	e2e.Must(t, canary.Wait())

	p.emulate(laptop, "light")
	p.tour([]stop{{"", "/what-if", "A playbook is deployed"}})
	p.use("#playbook", `e.value = "stak()"; e.form.requestSubmit()`)
	p.shows("playbook.star:1:1")
	p.use("#playbook", fmt.Sprintf("e.value = %q; e.form.requestSubmit()", e2e.Read(t, "testdata/shop.star")))
	p.shows("Wait for an operator to promote")
	p.inspect("what-if")
	p.open(link)
	p.shows("this link was used")
}

// stop is a view that the one before it links to. It is inspected if it has a name.
type stop struct{ name, path, text string }

// tour follows links, and waits for a text in each view.
func (p *page) tour(stops []stop) {
	p.Helper()
	for _, s := range stops {
		p.click(fmt.Sprintf(":not(svg) > a[href=%q]", s.path))
		p.isAt(s.path)
		p.until(fmt.Sprintf(`byId("main").innerText.includes(%q)`, s.text))
		if s.name != "" {
			p.inspect(s.name)
		}
	}
}

// prepareCluster provides the images, the label and the backup target that the playbooks in testdata need. It turns on
// the web UI for the admin ann, on another node than doomed.
func prepareCluster(w *e2e.World, h, doomed *testhosts.Host) {
	w.Helper()
	for _, host := range w.Hosts {
		for _, image := range []string{"web:1.4.2", "web:1.5.0", "db:3.1", "blog:5.1", "blog:5.2"} {
			tag := []string{"-H", "unix://" + host.Docker, "tag", e2e.Image, "acme/" + image}
			e2e.Must(w.T, e2e.Command(w.T, "docker", tag...).Run())
		}
	}
	w.Orch(h, "node", "pause", doomed.Name)
	w.Orch(h, "cluster", "ui", "on", "orch.test", "--tls", "internal")
	w.Orch(h, "node", "activate", doomed.Name)
	w.Orch(h, "node", "label", doomed.Name, "doomed=yes")
	w.Orch(h, "operator", "add", "ann", "--role", "admin", "--pem", filepath.Join(w.Dir, "ann"))
	disk := filepath.Join(w.Dir, "disk")
	e2e.Must(w.T, os.Mkdir(disk, 0o700))
	w.Orch(h, "backup", "target", "add", "disk", disk, "--save-key", disk+".key")
}

// copyPlaybook copies a playbook from testdata to where the hosts can read it, and returns that path.
func copyPlaybook(w *e2e.World, name string) string {
	w.Helper()
	path := filepath.Join(w.Dir, name)
	e2e.Must(w.T, os.WriteFile(path, []byte(e2e.Read(w.T, "testdata/"+name)), 0o644))
	return path
}

// deployScenario deploys a shop and a blog through h. Only the blog depends on doomed. It returns the command that
// waits for the shop's canary.
func deployScenario(w *e2e.World, h, doomed *testhosts.Host) (canary *e2e.Cmd) {
	w.Helper()
	prepareCluster(w, h, doomed)
	shop := copyPlaybook(w, "shop.star")
	blog := copyPlaybook(w, "blog.star")
	first := w.Command(h, "run", blog)
	e2e.Must(w.T, first.Start())
	w.Orch(h, "run", shop)
	w.Orch(h, "job", "run", "shop/report")
	canary = w.Command(h, "run", shop, "--set", "tag=1.5.0", "--timeout", "30m")
	e2e.Must(w.T, canary.Start())
	e2e.Must(w.T, first.Wait())
	out, _ := w.Command(h, "run", blog, "--set", "tag=5.2").CombinedOutput() // it fails
	e2e.Says(w.T, string(out), "was rolled back")
	return canary
}

// sendRequests keeps a light load on an address until the test ends.
func sendRequests(t *testing.T, address string) {
	var work sync.WaitGroup
	t.Cleanup(work.Wait)
	work.Go(func() {
		for wake.Sleep(t.Context(), 100*time.Millisecond) {
			if r, err := e2e.Impatient.Get(address); err == nil {
				r.Body.Close()
			}
		}
	})
}
