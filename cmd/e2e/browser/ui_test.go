package browser

import (
	"context"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/network"
	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"orch/cmd/e2e"
	"orch/engine/security/login/testprovider"
	"orch/internal/testneed"
)

// page is the cluster's page in a browser.
type page struct {
	*testing.T
	ctx context.Context
	url string
}

// desktop is a window in which the page shows its navigation without a menu.
var desktop = chromedp.WindowSize(1440, 900)

// withOwnContexts returns a command that doesn't touch the contexts of the user who runs the tests.
func withOwnContexts(c *e2e.Local, args ...string) *e2e.Cmd {
	cmd := c.Command(args...)
	cmd.Env = append(cmd.Env, "ORCH_CONFIG="+c.Home+"/config")
	return cmd
}

// openUI starts `orch ui` and opens its link in a browser.
func openUI(t *testing.T, c *e2e.Local, args ...string) *page {
	t.Helper()
	ui := withOwnContexts(c, append(args, "ui", "--no-browser")...)
	out, err := ui.StdoutPipe()
	e2e.Must(t, err)
	e2e.Must(t, ui.Start())
	t.Cleanup(func() {
		_ = ui.Process.Signal(syscall.SIGINT)
		if err := ui.Wait(); err != nil {
			t.Errorf("orch ui: %v", err)
		}
	})
	line := make([]byte, 200)
	n, err := out.Read(line)
	e2e.Must(t, err)
	go func() { _, _ = io.Copy(io.Discard, out) }()
	link := regexp.MustCompile(`http://\S+`).FindString(string(line[:n]))
	p := &page{t, browse(t, c.Home, desktop), strings.Split(link, "/login")[0]}
	p.open(link)
	p.use("#summary", "")
	return p
}

// open goes to an address, which may lead to another one at once.
func (p *page) open(address string) {
	p.Helper()
	_, err := chromedp.Call(p.ctx, cdppage.Navigate, cdppage.NavigateParams{URL: address})
	e2e.Must(p.T, err)
}

// types presses keys in a field.
func (p *page) types(selector, keys string) {
	p.Helper()
	p.use(selector, "e.focus()")
	p.presses(keys)
}

// until waits until a JavaScript expression is true on the page, also if that leads to another one meanwhile.
func (p *page) until(expression string) {
	p.Helper()
	if !e2e.Becomes(e2e.Awaited, func() bool {
		is, err := chromedp.Run(p.ctx, chromedp.Evaluate[bool](expression))
		return err == nil && is
	}) {
		text, _ := chromedp.Run(p.ctx, chromedp.Evaluate[string]("location.href + document.body.innerText"))
		p.Fatalf("%s never came to pass; the page shows:\n%s", expression, text)
	}
}

// use runs a statement on an element e, in one step: between two, the page may replace the element.
func (p *page) use(selector, statement string) {
	p.Helper()
	p.until(fmt.Sprintf(`{ const e = document.querySelector(%q);
		const is = document.readyState === "complete" && !!e?.checkVisibility(); if (is) { %s }; is }`,
		selector, statement))
}

func (p *page) click(selector string) { p.Helper(); p.use(selector, "e.click()") }

// shows waits until the page shows a text.
func (p *page) shows(text string) {
	p.Helper()
	p.until(fmt.Sprintf("document.body.innerText.includes(%q)", text))
}

// presses presses keys wherever the focus is. As with a real keyboard, and unlike with chromedp.KeyEvent, a key that
// the page handles itself types nothing.
func (p *page) presses(keys string) {
	p.Helper()
	for _, key := range keys {
		events := kb.Encode(key)
		down, up := events[0], events[len(events)-1]
		down.Text = events[1].Text
		for _, e := range []*input.DispatchKeyEventParams{down, up} {
			_, err := chromedp.Call(p.ctx, input.DispatchKeyEvent, *e)
			e2e.Must(p.T, err)
		}
	}
}

// isAt waits until the browser has loaded the page at a path.
func (p *page) isAt(path string) {
	p.Helper()
	p.until(fmt.Sprintf(`location.pathname + location.search === %q && document.readyState === "complete"`, path))
}

// promoteButton selects the button that promotes a canary.
const promoteButton = "input[value=promote] ~ button"

// The page shows a rollout as it happens, and the operator steers it from there.
func TestUI(t *testing.T) {
	testneed.Programs(t, "chromium")
	c := e2e.NewLocal(t)
	path := c.Write("shop.star", `
load("@orch//rollout.star", "canary")
tag = param("tag", default = "v1")
web = service("web", replicas = 3, runtime = "process",
    command = ["sh", "-c", "echo '<img src=x onerror=pwned=1>' $0; echo listening; exec sleep 987315", tag],
    update = rollout(strategy = canary, params = {"bake": "0s", "monitor": "0s", "promote": True}))
stack("shop", services = [web])`)
	c.Orch("run", "-d", path, "--timeout", "1m")
	p := openUI(t, c)
	p.shows("web.3")

	// Search works from the keyboard alone.
	p.presses("/w")
	p.until(`byId("query").value === "w" && byId("suggestions").innerText.includes("shop/web.3")`)
	p.presses(kb.Escape)
	p.until(`byId("suggestions").hidden`)
	p.presses(kb.Escape)
	p.until(`document.activeElement === document.body`)
	e2e.Must(t, chromedp.Do(p.ctx, chromedp.KeyEvent("k", chromedp.KeyModifiers(chromedp.ModifierCtrl))))
	p.presses("web.1")
	p.until(`byId("query").value === "web.1" && byId("suggestion-list")?.childElementCount === 1`)
	p.presses(kb.ArrowDown + kb.Enter)
	p.isAt("/task/shop/web.1%231")

	p.shows("<img src=x onerror=pwned=1> v1")
	p.until("window.pwned === undefined")
	p.types("#console input[name=command]", "echo /$((20 + 22))\r") // this slash doesn't start a search
	p.shows("$ echo /$((20 + 22))\n/42")

	p.types("#query", "web\r") // the only exact match
	p.isAt("/service/shop/web")
	p.until(`byId("log").childElementCount === 6`)
	p.types("#grep", "^listen\r")
	p.until(`byId("log").innerText.match(/listening/g)?.length === 3 && byId("log").childElementCount === 3`)

	next := c.Command("run", path, "--set", "tag=v2")
	e2e.Must(t, next.Start())
	p.click(`.notice a[href="/rollout/shop/web"]`)
	p.shows(`r.wait_signal("promote")`)
	p.click(promoteButton)
	p.shows("succeeded")
	e2e.Must(t, next.Wait())

	// A dialog stays open, with what was typed, when a live update replaces it.
	p.click(`.trail a[href="/service/shop/web"]`)
	p.click("button:has(+ .dialog [value=scale])")
	p.use(".dialog:popover-open [name=replicas]", "e.select()")
	p.presses("4")
	c.Orch("service", "scale", "shop/web=2")
	p.shows("2 of 2")
	p.until(`{ const e = document.activeElement
		e.matches(".dialog:popover-open [name=replicas]") && e.defaultValue === "2" && e.value === "4" }`)
	p.presses(kb.Enter)
	p.shows("Scaling shop/web to 4 replicas.")
	p.shows("4 of 4")

	p.open(p.url + "/what-if?stack=shop&name=tag&value=v3")
	p.shows("Wait for an operator to promote")
	c.Orch("down")
}

// A team gets buttons only for its own stack, once it has the grants. It rolls back a canary that waits, and then the
// version before that, without the strategy.
func TestUIOfATeam(t *testing.T) {
	testneed.Programs(t, "chromium")
	c := e2e.NewLocal(t)
	path := c.Write("shop.star", `
load("@orch//rollout.star", "canary")
web = service("web", replicas = 2, runtime = "process", command = ["sleep", "987316"],
    env = {"TAG": param("tag", default = "v1")}, rollback = rollout(monitor = "0s"),
    update = rollout(strategy = canary, params = {"bake": "0s", "monitor": "0s", "promote": True}))
stack(param("name", default = "shop"), services = [web])`)
	c.Orch("run", "-d", path)
	c.Orch("run", "-d", path, "--set", "name=blog")
	c.Orch("operator", "add", "team", "--role", "deploy", "--stack", "sh*", "--out", "team.json")
	e2e.Must(t, withOwnContexts(c, "context", "import", "team", "team.json").Run())
	p := openUI(t, c, "--context", "team")
	offers := func(path, want string) {
		t.Helper()
		p.open(p.url + path)
		p.isAt(path)
		p.until(fmt.Sprintf(`!!byId("head") && [...document.querySelectorAll("[name=action], #console")]
			.map(e => e.value ?? e.id).join(" ") === %q`, want))
	}
	offers("/stack/shop", "stop")
	offers("/task/shop/web.1%231", "")
	offers("/service/shop/web", "")
	p.shows("orch operator allow team process")
	p.inspect("service-without-grant")
	c.Orch("operator", "allow", "team", "process")
	for _, path := range []string{"/stack/blog", "/service/blog/web", "/task/blog/web.1%231"} {
		offers(path, "")
	}
	offers("/task/shop/web.1%231", "console")
	offers("/service/shop/web", "scale restart")

	next := c.Command("run", path, "--set", "tag=v2")
	e2e.Must(t, next.Start())
	p.click(promoteButton)
	e2e.Must(t, next.Wait())
	next = c.Command("run", path, "--set", "tag=v3")
	e2e.Must(t, next.Start())
	defer func() { _ = next.Wait() }() // its release is superseded
	defer c.Orch("stack", "stop", "shop")
	p.shows("Release 3 changes")
	p.use(promoteButton, "")
	p.click(`.notice a[href="/rollout/shop/web"]`)
	p.isAt("/rollout/shop/web")
	for i, to := range []string{"2", "1"} {
		p.click(`button:has(+ .dialog [name=release][value="` + to + `"])`)
		p.inspect("rollback-question")
		p.click(".dialog:popover-open .confirm")
		p.shows("Rolling shop/web back to its version in release " + to)
		p.shows(fmt.Sprint("shop #", 4+i))
		p.shows("Rolled back to the ")
	}
	p.shows("Rollback of shop/web")
	p.shows("Roll back web.")
	p.until(`!byId("main").innerText.includes("Strategy")`)
	p.inspect("rollback")
}

// sharedPage returns a browser to which orch.test is a host.
func sharedPage(t *testing.T, host, address string) *page {
	home, err := os.MkdirTemp("", "orch-browser")
	e2e.Must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(home) }) // may fail: the browser's helpers write there after it has ended
	return &page{t, browse(t, home, desktop, chromedp.IgnoreCertErrors,
		chromedp.Flag("host-resolver-rules", "MAP orch.test "+host)), address}
}

// Operators log in to the cluster's page with their accounts, and have their own rights there.
func TestUIWithAccounts(t *testing.T) {
	testneed.Programs(t, "chromium")
	c, port := e2e.NewLocal(t), fmt.Sprint(e2e.FreePort(t))
	provider := &testprovider.Provider{Mode: testprovider.Okta, Client: testprovider.Client{
		ID: "orch", Redirects: []string{"https://orch.test:" + port + "/callback"},
	}}
	defer provider.Start()()
	c.Start()
	c.Orch("route", "settings", "--http-port", fmt.Sprint(e2e.FreePort(t)), "--https-port", port)
	c.Orch("cluster", "login", "set", "--issuer", provider.Issuer, "--client-id", "orch",
		"--role", "*@example.com=view")
	on := []string{"cluster", "ui", "on", "orch.test", "--tls", "internal", "--port", fmt.Sprint(e2e.FreePort(t))}
	p := sharedPage(t, "127.0.0.1", "https://orch.test:"+port)
	e2e.Says(t, c.Orch(on...), p.url+"/callback")
	e2e.Says(t, c.Orch(on...), "unchanged")
	login := func(email string) {
		provider.SignIn(testprovider.Account{ID: email, Email: email})
		p.click("#login")
	}
	p.reach()
	login("eve@evil.test")
	p.shows("eve@evil.test has no role")
	login("ann@example.com")
	p.shows("page.1")
	p.use("#logout", `e.action = "/do"; e.insertAdjacentHTML("beforeend",
		"<input name=action value=stop><input name=stack value=orch-ui>"); e.submit()`)
	p.use(".message", "")
	p.shows(`"ann@example.com"`)

	cookies, err := chromedp.Call(p.ctx, network.GetCookies, network.GetCookiesParams{})
	e2e.Must(t, err)
	p.click("#logout button")
	p.shows("You are not logged in")
	for _, stolen := range cookies.Cookies {
		if !stolen.Secure || !stolen.HTTPOnly {
			t.Errorf("cookie %+v", stolen)
		}
		_, err := chromedp.Call(p.ctx, network.SetCookie,
			network.SetCookieParams{Name: stolen.Name, Value: stolen.Value, URL: p.url})
		e2e.Must(t, err)
	}
	p.open(p.url + "/events")
	p.until(`location.pathname === "/events" && !!document.querySelector("#login")`)

	login("ann@example.com")
	p.shows("page.1")
	c.Orch("operator", "rm", "ann@example.com")
	p.shows("You are not logged in")
	c.Orch("cluster", "ui", "off")
	c.Orch("cluster", "ui", "off")
}

// reach opens the page until its route has a certificate and a task.
func (p *page) reach() {
	p.Helper()
	e2e.Becomes(e2e.Awaited, func() bool {
		_ = chromedp.Do(p.ctx, chromedp.Navigate(p.url))
		title, _ := chromedp.Run(p.ctx, chromedp.Evaluate[string]("document.title"))
		return title == "orch"
	})
	p.shows("You are not logged in")
}
