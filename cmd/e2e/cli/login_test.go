package cli

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"orch/cmd/e2e"
	"orch/engine/security/login/testprovider"
)

// Operators log in with a provider of OpenID Connect, whose groups decide what they may do.
func TestLogin(t *testing.T) {
	redirect := fmt.Sprintf("http://127.0.0.1:%d/callback", e2e.FreePort(t))
	provider := &testprovider.Provider{Mode: testprovider.Okta, Client: testprovider.Client{
		ID: "orch", Secret: "s3cret", Redirects: []string{redirect}, Claims: []string{"groups"},
	}}
	defer provider.Start()()
	c := e2e.NewLocal(t)
	c.Orch("run", "-d", c.Write("empty.star", `stack("empty")`))
	c.Orch("cluster", "login", "set", "--issuer", provider.Issuer, "--client-id", "orch", "--client-secret", "s3cret",
		"--redirect-uri", redirect, "--role", "devs=deploy:shop-*", "--role", "*@example.com=view")
	file := filepath.Join(c.Home, "prod.orch-login.json")
	written, err := c.Command("cluster", "login", "file", "--out", file).CombinedOutput()
	e2e.Must(t, err)
	e2e.Says(t, string(written), "the file contains the OAuth client secret")
	if text, err := os.ReadFile(file); err != nil || strings.Contains(string(text), "devs") {
		t.Errorf("%v: the file names groups: %s", err, text)
	}

	// as returns a command of an operator on another machine.
	as := func(who string, args ...string) *e2e.Cmd {
		cmd := c.Command(args...)
		cmd.Env = append(
			cmd.Env,
			"ORCH_CONFIG="+filepath.Join(c.Home, who),
			"ORCH_HOME="+filepath.Join(c.Home, who),
			"ORCH_CONTEXT=",
		)
		return cmd
	}
	// login logs in as a user of the provider, who opens the address that orch prints, and returns what orch says then.
	login := func(who string, user testprovider.Account, args ...string) string {
		t.Helper()
		provider.SignIn(user)
		cmd := as(who, append([]string{"login", "--no-browser"}, args...)...)
		printed, err := cmd.StderrPipe()
		e2e.Must(t, err)
		var stdout, stderr strings.Builder
		cmd.Stdout = &stdout
		e2e.Must(t, cmd.Start())
		lines := bufio.NewScanner(printed)
		for lines.Scan() {
			if strings.HasPrefix(lines.Text(), "http") {
				r, err := http.Get(lines.Text())
				e2e.Must(t, err)
				text, err := io.ReadAll(r.Body)
				e2e.Must(t, err)
				if r.Body.Close(); r.StatusCode != http.StatusOK {
					e2e.Must(t, cmd.Process.Kill())
					t.Fatalf("the provider answers %s: %s", r.Status, text)
				}
				continue
			}
			stderr.WriteString(lines.Text() + "\n")
		}
		_ = cmd.Wait() // its output says more
		return stderr.String() + stdout.String()
	}
	dev := testprovider.Account{ID: "1", Email: "dev@example.com", Username: "dev", Groups: []string{"devs"}}
	if got := login("dev", dev, file); !strings.Contains(got, "your role is deploy") {
		t.Fatalf("the developer: %s", got)
	}
	if out, err := as("dev", "deploy", c.Write("a.star", `stack("shop-eu")`)).CombinedOutput(); err != nil {
		t.Errorf("the developer's stack: %v, %s", err, out)
	}
	e2e.Says(t, c.Orch("audit"), "stack shop-eu: run (release 1), from 127.0.0.1")
	out, err := as("dev", "deploy", c.Write("b.star", `stack("bank")`)).CombinedOutput()
	if err == nil || !strings.Contains(string(out), `"dev@example.com" may only change the stacks shop-*`) {
		t.Errorf("another stack: %v, %s", err, out)
	}
	if got := login("dev", dev); !strings.Contains(got, "your role is deploy") {
		t.Errorf("the second login, with another key: %s", got)
	}
	if got := login("desk", dev, file); !strings.Contains(got, "your role is deploy") {
		t.Errorf("on another machine: %s", got)
	}
	if out, err = as("dev", "ps").CombinedOutput(); err != nil {
		t.Errorf("the first machine then: %v, %s", err, out)
	}
	guest := testprovider.Account{ID: "2", Email: "guest@example.com"}
	got := login("guest", guest, file)
	e2e.Says(t, got, "your role is view")
	e2e.Says(t, got, `the provider sent no claim "groups"`)
	other := testprovider.Account{ID: "3", Email: "dev@example.com", Groups: []string{"devs"}}
	if got := login("other", other, file); !strings.Contains(got, `another operator "dev@example.com"`) {
		t.Errorf("somebody else with that address: %s", got)
	}
	stranger := testprovider.Account{ID: "4", Email: "x@evil.test", Groups: []string{"admins"}}
	if got := login("stranger", stranger, file); !strings.Contains(got, "x@evil.test has no role in this cluster") {
		t.Errorf("the stranger: %s", got)
	}
	if got := c.Orch("operator", "ls"); !strings.Contains(got, "guest@example.com") || strings.Contains(got, "evil") {
		t.Errorf("the operators:\n%s", got)
	}

	c.Orch("cluster", "login", "off")
	if got := login("guest", guest); !strings.Contains(got, "login is not enabled for this cluster") {
		t.Errorf("after it was switched off: %s", got)
	}
	c.Orch("down")
}
