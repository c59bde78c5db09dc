package web

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
)

func storagePageHas(b *browser, path string, wanted ...string) string {
	b.Helper()
	_, text := b.get(path)
	for _, want := range wanted {
		if !strings.Contains(text, want) {
			b.Errorf("%s lacks %q:\n%s", path, want, text)
		}
	}
	return text
}

func TestStoragePages(t *testing.T) {
	c := newStorageCluster()
	c.role = api.RoleView
	b := c.browser(t)
	for path, wanted := range map[string][]string{
		"/volumes":                             {`href="/volume/shop/data"`, `badge warn">late`, "Trash"},
		"/volume/shop/data":                    {"aaaaaaaa", "never verified"},
		"/volume/shop/data?move=n3":            {"From n1 to n3", "have permission"},
		"/volume/shop/data?restore=aaaaaaaa11": {"1m30s of writes", "goes to the trash"},
		"/backups":                             {"s3:s3.test/bucket", "shop/data: late"},
		"/images":                              {`badge bad">0 of 3`, "releases 1-2 of shop", "node n3"},
		"/images?prune":                        {"0 images from the engines and 1 from nodes"},
	} {
		text := storagePageHas(b, path, append(wanted, "&lt;script&gt;")...)
		for _, unwanted := range []string{"<script>a", "\x1b", "\u202e", "hunter2", `action="/do"`} {
			if strings.Contains(text, unwanted) {
				t.Errorf("%s has %q", path, unwanted)
			}
		}
	}
	if code, _ := b.get("/volume/shop/none"); code != http.StatusNotFound {
		t.Errorf("an unknown volume: %d", code)
	}
}

// A form carries out its plan, and only once.
func TestVolumePlansActOnce(t *testing.T) {
	expected := []string{"aaaaaaaa11"}
	for _, test := range []struct {
		query, action string
		want          proto.Message
	}{
		{"move=", "move-volume", &api.MoveVolumeRequest{
			Volume: "shop/data", From: "n1", To: "n2", MaxStop: durationpb.New(20 * time.Second),
		}},
		{"restore=aaaa", "restore-volume", &api.RestoreVolumeRequest{
			Volume: "shop/data", Backup: "aaaa", Node: "n2", Expected: expected,
		}},
		{"recover=n1", "restore-volume", &api.RestoreVolumeRequest{
			Volume: "shop/data", From: "n1", Node: "n2", Recover: true, Expected: expected,
		}},
		{"undelete=0&node=n1", "undelete-volume", &api.VolumeRequest{
			Volume: "shop/data", Node: "n1", Generation: new(uint64),
		}},
	} {
		c := newStorageCluster()
		b := c.browser(t)
		form := storageForm(b, "/volume/shop/data?"+test.query, test.action)
		if len(c.requests) > 0 || form.Get("back") != "/volume/shop/data" {
			t.Errorf("%s: the plan has sent %v, and leads to %s", test.query, c.requests, form.Get("back"))
		}
		if strings.Contains(storagePageHas(b, "/volume/shop/data?"+test.query), "<script>a") {
			t.Errorf("%s isn't escaped", test.query)
		}
		b.post("/do", form, nil)
		if _, text := b.post("/do", form, nil); !strings.Contains(text, "The plan is out of date") {
			t.Errorf("%s: a second click isn't refused", test.query)
		}
		if len(c.requests) != 1 || !proto.Equal(c.requests[0], test.want) {
			t.Errorf("%s: got %v, want %v", test.query, c.requests, test.want)
		}
	}
}

func TestRestoreOnlyWhatWasShown(t *testing.T) {
	for name, change := range map[string]func(*storageCluster, url.Values){
		"another backup":   func(c *storageCluster, _ url.Values) { c.backup.Id = "bbbbbbbb22" },
		"a refuted backup": func(c *storageCluster, _ url.Values) { c.backup.Check = &api.BackupCheck{} },
		"a moved volume":   func(c *storageCluster, _ url.Values) { c.volume.Row.NodeId = "other" },
		"no backup":        func(_ *storageCluster, f url.Values) { f.Del("expected") },
		"no node":          func(_ *storageCluster, f url.Values) { f.Del("node") },
	} {
		c := newStorageCluster()
		b := c.browser(t)
		form := storageForm(b, "/volume/shop/data?recover=n1", "restore-volume")
		c.edit(func() { change(c, form) })
		if b.post("/do", form, nil); len(c.requests) > 0 {
			t.Errorf("%s: sent %v", name, c.requests)
		}
	}
}

func TestLostVolumeOffersRecovery(t *testing.T) {
	c := newStorageCluster()
	c.volume.Condition, c.volume.Problem = api.VolumeUnreachable, "its node is down"
	storagePageHas(c.browser(t), "/volume/shop/data", "Its node is down", "would lose 1m30s", "?recover=n1")
}

func TestVolumeOperation(t *testing.T) {
	c := newStorageCluster()
	c.volume.Row.Operation = &api.VolumeOperation{
		Id: "op", Kind: api.OperationMove, Step: api.VolumeCopy, Source: "n", Target: "n",
		Wait: &api.Wait{Reason: "too slow"}, Work: &api.VolumeWork{Size: 1024}, MaxStop: durationpb.New(time.Second),
	}
	b, path := c.browser(t), "/volume/shop/data"
	storagePageHas(b, "/volumes", "moving", `width="100%"`)
	storagePageHas(b, path, `Copying the data<span class="unseen">: in progress`, "too slow")
	limit := storageForm(b, path, "limit-move")
	b.post("/do", storageForm(b, path, "cancel-operation"), nil)
	b.post("/do", limit, nil)
	c.edit(func() { c.volume.Row.Operation.Step = api.VolumeStart })
	if strings.Contains(storagePageHas(b, path), "cancel-operation") {
		t.Error("a move that is committed can be cancelled")
	}
	c.edit(func() { c.volume.Row.Operation.Outcome = api.OutcomeCancelled })
	if b.post("/do", limit, nil); len(c.requests) != 2 {
		t.Errorf("got %v, want a cancellation and one limit", c.requests)
	}
}

func TestRecoveryThatStopsTasksShowsAllSteps(t *testing.T) {
	c := newStorageCluster()
	c.volume.Row.Operation = &api.VolumeOperation{
		Id: "op", Kind: api.OperationRecover, Step: api.VolumeStop, Source: "n", Target: "n",
	}
	storagePageHas(c.browser(t), "/volume/shop/data", "Reading the backup", "Stopping the tasks", "Starting the tasks")
}

func TestBackupActions(t *testing.T) {
	c := newStorageCluster()
	b := c.browser(t)
	for i, kind := range []string{api.RunBackup, api.RunVerify} {
		b.post("/do", storageForm(b, "/backups", []string{"run-backup", "verify-backup"}[i]), nil)
		if want := (&api.RunBackupRequest{Subject: "shop/data", Kind: kind}); !proto.Equal(c.requests[i], want) {
			t.Errorf("got %v, want %v", c.requests[i], want)
		}
	}
}

func TestPruneImages(t *testing.T) {
	c := newStorageCluster()
	c.role = api.RoleAdmin
	b := c.browser(t)
	form := storageForm(b, "/images?prune", "prune-images")
	if _, text := b.post("/do", form, nil); !strings.Contains(text, "it is busy") {
		t.Errorf("a failure isn't reported: %s", text)
	}
	c.edit(func() { c.unused = []*api.NodeImage{{Key: "not shown"}} })
	if b.post("/do", form, nil); len(c.requests) != 1 {
		t.Errorf("sent %v", c.requests)
	}
}

func TestVolumeKeepsItsBackupsIfNodesFail(t *testing.T) {
	c := newStorageCluster()
	c.listErr = errors.New("no leader")
	storagePageHas(c.browser(t), "/volume/shop/data", "no leader", "aaaaaaaa")
}

func TestFolderHasAPage(t *testing.T) {
	c := newStorageCluster()
	c.volume.Id = "shop//srv/data"
	storagePageHas(c.browser(t), pathOf("volume", c.volume.Id), "<h1>shop//srv/data</h1>")
}

func TestStoragePage(t *testing.T) {
	for page, want := range map[string][]int{"": {1, 2}, "x": {1, 2}, "-1": {1, 2}, "2": {3}, "9": {3}} {
		if got, _ := paged([]int{1, 2, 3}, 2, url.Values{"p": {page}}, "p"); !slices.Equal(got, want) {
			t.Errorf("page %q: got %v, want %v", page, got, want)
		}
	}
}

func TestPolledDoesNotWaitForSlowNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p polled[int]
		results := make(chan int)
		get := func() *int {
			n, _ := p.get(t.Context(), time.Minute, time.Second, func(context.Context) (*int, error) {
				return new(<-results), nil
			})
			return n
		}
		for range 2 {
			if get() != nil {
				t.Fatal("there is a result before the response")
			}
		}
		results <- 7
		synctest.Wait()
		if n := get(); n == nil || *n != 7 { // another request would never end, which fails the test
			t.Errorf("got %v", n)
		}
	})
}

func TestThePlanOfAnUndeleteHasItsWarning(t *testing.T) {
	var sizes volumeSizes
	r := &api.VolumeResponse{Volumes: []*api.Volume{{Id: "shop/data"}}, Warning: "it will wait"}
	p := describeUndelete(url.Values{}, &plannedUndelete{result: r}, sizes)
	const want = "It will wait."
	if !slices.Contains(p.Warnings, want) || !slices.Contains(p.Buttons[0].Dialog.Text, want) {
		t.Errorf("the plan has %q, and its question %q", p.Warnings, p.Buttons[0].Dialog.Text)
	}
}

func TestThePlanOfAnUndeleteSaysHowOldTheCopyIs(t *testing.T) {
	storagePageHas(newStorageCluster().browser(t), "/volume/shop/data?undelete=0&node=n1", "In the trash since")
}

func TestThePlanOfAMoveHasItsWarning(t *testing.T) {
	m := &api.VolumeMove{From: "n1", To: "n2", Slots: []string{"shop/db.1"}, Warning: "it won't wait"}
	p := describeMove(nil, "shop/data", m)
	const want = "It won't wait."
	if !slices.Contains(p.Warnings, want) || !slices.Contains(p.Buttons[0].Dialog.Text, want) {
		t.Errorf("the plan has %q, and its question %q", p.Warnings, p.Buttons[0].Dialog.Text)
	}
}
