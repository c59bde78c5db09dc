package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/chromedp/cdproto/network"
	cdppage "github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/oauth2-proxy/mockoidc"
)

// page is the cluster's page in a browser.
type page struct {
	*testing.T
	ctx context.Context
	url string
}

// openUI starts `orch ui` and opens its link in a browser.
func openUI(t *testing.T, c *oneHost, args ...string) *page {
	t.Helper()
	ui := c.command(append(args, "ui", "--no-browser")...)
	out, err := ui.StdoutPipe()
	must(t, err)
	must(t, ui.Start())
	t.Cleanup(func() {
		_ = ui.Process.Signal(syscall.SIGINT)
		if err := ui.Wait(); err != nil {
			t.Errorf("orch ui: %v", err)
		}
	})
	line := make([]byte, 200)
	n, err := out.Read(line)
	must(t, err)
	go func() { _, _ = io.Copy(io.Discard, out) }()
	link := regexp.MustCompile(`http://\S+`).FindString(string(line[:n]))
	p := &page{t, browse(t, c.home), strings.Split(link, "/login")[0]}
	p.open(link)
	p.use("#summary", "")
	return p
}

// open goes to an address, which may lead to another one at once.
func (p *page) open(address string) {
	p.Helper()
	_, err := chromedp.Call(p.ctx, cdppage.Navigate, cdppage.NavigateParams{URL: address})
	must(p.T, err)
}

// types presses keys in a field.
func (p *page) types(selector, keys string) {
	p.Helper()
	p.use(selector, "e.focus()")
	must(p.T, chromedp.Do(p.ctx, chromedp.KeyEvent(keys)))
}

// until waits until a JavaScript expression is true on the page, also if that leads to another one meanwhile.
func (p *page) until(expression string) {
	p.Helper()
	if !becomes(awaited, func() bool {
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

// The page shows a rollout as it happens, and the operator steers it from there.
func TestUI(t *testing.T) {
	requires(t, "chromium")
	c := newCluster(t)
	path := c.write("shop.star", `
load("@orch//rollout.star", "canary")
tag = param("tag", default = "v1")
web = service("web", replicas = 3, runtime = "process",
    command = ["sh", "-c", "echo '<img src=x onerror=pwned=1>' $0; exec sleep 987315", tag],
    update = rollout(strategy = canary, params = {"bake": "0s", "monitor": "0s", "promote": True}))
stack("shop", services = [web])`)
	c.orch("run", "-d", path, "--timeout", "1m")
	p := openUI(t, c)
	p.shows("web.3")
	p.click(`a[href="/task/shop/web.1%231"]`)
	p.shows("<img src=x onerror=pwned=1> v1")
	p.until("window.pwned === undefined")
	p.types("#console input[name=command]", "echo $((20 + 22))\r")
	p.shows("$ echo $((20 + 22))\n42")

	next := c.command("run", path, "--set", "tag=v2")
	must(t, next.Start())
	p.open(p.url + "/rollout/shop/web")
	p.shows("wait_signal promote")
	p.click("input[value=promote] ~ button")
	p.shows("succeeded")
	must(t, next.Wait())

	p.open(p.url + "/service/shop/web")
	p.use("#replicas", "e.value = 4; e.form.requestSubmit()")
	p.shows("Service shop/web is to have 4 tasks.")
	p.shows("web.4")
	p.open(p.url + "/what-if?stack=shop&name=tag&value=v3")
	p.shows("wait_signal promote")
	c.orch("down")
}

// sharedPage returns a browser to which orch.test is a host.
func sharedPage(t *testing.T, host, address string) *page {
	home, err := os.MkdirTemp(bin, "home") // the browser's helpers write there after it has ended
	must(t, err)
	return &page{t, browse(t, home, chromedp.IgnoreCertErrors,
		chromedp.Flag("host-resolver-rules", "MAP orch.test "+host)), address}
}

// Operators log in to the cluster's page with their accounts, and have their own rights there.
func TestUIWithAccounts(t *testing.T) {
	requires(t, "chromium")
	c, port := newCluster(t), fmt.Sprint(freePort(t))
	provider, err := mockoidc.Run()
	must(t, err)
	defer func() { _ = provider.Server.Close() }()
	c.start()
	c.orch("route", "settings", "--http-port", fmt.Sprint(freePort(t)), "--https-port", port)
	c.orch("cluster", "login", "set", "--issuer", provider.Issuer(), "--client-id", provider.ClientID,
		"--client-secret", provider.ClientSecret, "--role", "*@example.com=view")
	on := []string{"cluster", "ui", "on", "orch.test", "--tls", "internal", "--port", fmt.Sprint(freePort(t))}
	p := sharedPage(t, "127.0.0.1", "https://orch.test:"+port)
	says(t, c.orch(on...), p.url+"/callback")
	says(t, c.orch(on...), "unchanged")
	login := func(email string) {
		provider.QueueUser(&mockoidc.MockUser{Subject: email, Email: email, EmailVerified: true})
		p.click("#login")
	}
	p.reach()
	login("eve@evil.test")
	p.shows("eve@evil.test has no role")
	login("ann@example.com")
	p.shows("page.1")
	p.use("header form", `e.action = "/do"; e.insertAdjacentHTML("beforeend",
		"<input name=action value=stop><input name=stack value=orch-ui>"); e.submit()`)
	p.use(".message", "")
	p.shows(`"ann@example.com"`)

	cookies, err := chromedp.Call(p.ctx, network.GetCookies, network.GetCookiesParams{})
	must(t, err)
	p.click("header button")
	p.shows("You are not logged in")
	for _, stolen := range cookies.Cookies {
		if !stolen.Secure || !stolen.HTTPOnly {
			t.Errorf("cookie %+v", stolen)
		}
		_, err := chromedp.Call(p.ctx, network.SetCookie,
			network.SetCookieParams{Name: stolen.Name, Value: stolen.Value, URL: p.url})
		must(t, err)
	}
	p.open(p.url + "/events")
	p.until(`location.pathname === "/events" && !!document.querySelector("#login")`)

	login("ann@example.com")
	p.shows("page.1")
	c.orch("operator", "rm", "ann@example.com")
	p.shows("You are not logged in")
	c.orch("cluster", "ui", "off")
	c.orch("cluster", "ui", "off")
}

// reach opens the page until its route has a certificate and a task.
func (p *page) reach() {
	p.Helper()
	becomes(awaited, func() bool {
		_ = chromedp.Do(p.ctx, chromedp.Navigate(p.url))
		title, _ := chromedp.Run(p.ctx, chromedp.Evaluate[string]("document.title"))
		return title == "orch"
	})
	p.shows("You are not logged in")
}
