package browser

import (
	"strings"
	"testing"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
	"orch/internal/testneed"
)

// The pages tell health from change during a blocked release, a restore, and the loss of a database's node.
func TestVerdictsOnHosts(t *testing.T) {
	testneed.Programs(t, "chromium", "restic")
	w := e2e.NewWorld(t)
	h, rest := w.Leader()
	doomed := rest[0]
	prepareCluster(w, h, doomed)
	notes := copyPlaybook(w, "notes.star")
	w.Orch(h, "run", notes)
	p := sharedPage(t, h.Addr, "https://orch.test")
	p.reach()
	p.open(strings.TrimSpace(w.Orch(h, "cluster", "ui", "link", "ann")))
	p.shows("notes/db.1") // on its node's card

	release := w.Command(h, "run", notes, "--set", "tag=1.5.0", "--force") // although no node fits
	e2e.Must(t, release.Start())
	p.shows("Blocked while rolling out")
	p.inspect("overview-blocked")
	p.tour([]stop{
		{"stack-blocked", "/stack/notes", "Change: blocked"}, {"service-blocked", "/service/notes/web", "no node fits"},
		{"", "/stack/notes", "Change: blocked"},
	})
	w.Orch(h, "node", "label", h.Name, "gpu=yes")
	e2e.Must(t, release.Wait())
	p.shows("Change: none")

	w.Orch(h, "backup", "run", "notes/data")
	restore := w.Command(h, "volume", "restore", "notes/data", "--yes")
	e2e.Must(t, restore.Start())
	p.shows("Cancel the restore")
	p.shows("0 of 5 ready")
	p.reads("#verdict .bad", `db: the restore of volume "notes/data" is waiting for notes/db.1 to stop`)
	p.inspect("stack-restore")
	p.tour([]stop{{"overview-restore", "/", "notes"}, {"", "/stack/notes", "Cancel the restore"}})
	killDatabase(t, doomed)
	e2e.Must(t, restore.Wait())
	p.shows("Health: ok")
	p.inspect("stack-healthy")

	w.Kill(doomed)
	p.use(`#verdict a[href="/node/`+doomed.Name+`"]`, "")
	p.shows("which it depends on, is down")
	p.inspect("stack-dead-node")
	p.tour([]stop{{"service-dead-node", "/service/notes/web", "Service notes/db"}, {"", "/", "It has been down"}})
	p.use(`#attention .consequences > :first-child a[href="/service/notes/db"]`, "")
	p.use(`#attention .consequences a[href="/service/notes/api"]`, "")
	p.inspect("overview-dead-node")
	p.until(`![...document.querySelectorAll("#attention-items > .notice > div > strong")].some(
		title => title.innerText.includes("notes"))`)
}

func killDatabase(t *testing.T, h *testhosts.Host) {
	t.Helper()
	docker := "unix://" + h.Docker
	id, err := e2e.Command(t, "docker", "-H", docker, "ps", "-q", "--filter", "name=notes.db").CombinedOutput()
	e2e.Must(t, err)
	e2e.Must(t, e2e.Command(t, "docker", "-H", docker, "kill", strings.TrimSpace(string(id))).Run())
}
