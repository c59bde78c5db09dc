package main

import (
	"bufio"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/oauth2-proxy/mockoidc"
)

// Operators log in with a provider of OpenID Connect, whose groups decide what they may do.
func TestLogin(t *testing.T) {
	provider, err := mockoidc.Run()
	must(t, err)
	defer func() { must(t, provider.Shutdown()) }()
	c := newCluster(t)
	c.orch("run", "-d", c.write("empty.star", `stack("empty")`))
	c.orch("cluster", "login", "set", "--issuer", provider.Issuer(), "--client-id", provider.ClientID,
		"--client-secret", provider.ClientSecret, "--role", "devs=deploy:shop-*", "--role", "*@example.com=view")
	file := filepath.Join(c.home, "prod.orch-login.json")
	c.orch("cluster", "login", "file", "--out", file)
	if text, err := os.ReadFile(file); err != nil || strings.Contains(string(text), "devs") {
		t.Errorf("%v: the file names groups: %s", err, text)
	}

	// as returns a command of an operator on another machine.
	as := func(who string, args ...string) *exec.Cmd {
		cmd := c.command(args...)
		cmd.Env = append(
			cmd.Env,
			"ORCH_CONFIG="+filepath.Join(c.home, who),
			"ORCH_HOME="+filepath.Join(c.home, who),
			"ORCH_CONTEXT=",
		)
		return cmd
	}
	// login logs in as a user of the provider, who opens the address that orch prints, and returns what orch says then.
	login := func(who string, user *mockoidc.MockUser, args ...string) string {
		t.Helper()
		provider.QueueUser(user)
		cmd := as(who, append([]string{"login", "--no-browser"}, args...)...)
		printed, err := cmd.StderrPipe()
		must(t, err)
		var out strings.Builder
		cmd.Stdout = &out
		must(t, cmd.Start())
		lines := bufio.NewScanner(printed)
		for lines.Scan() {
			if strings.HasPrefix(lines.Text(), "http") {
				r, err := http.Get(lines.Text())
				must(t, err)
				text, err := io.ReadAll(r.Body)
				must(t, err)
				if r.Body.Close(); r.StatusCode != http.StatusOK {
					must(t, cmd.Process.Kill())
					t.Fatalf("the provider answers %s: %s", r.Status, text)
				}
				continue
			}
			out.WriteString(lines.Text() + "\n")
		}
		_ = cmd.Wait() // its output says more
		return out.String()
	}
	dev := &mockoidc.MockUser{
		Subject: "1", Email: "dev@example.com", EmailVerified: true, PreferredUsername: "dev", Groups: []string{"devs"},
	}
	if got := login("dev", dev, file); !strings.Contains(got, "your role is deploy") {
		t.Fatalf("the developer: %s", got)
	}
	if out, err := as("dev", "run", "-d", c.write("a.star", `stack("shop-eu")`)).CombinedOutput(); err != nil {
		t.Errorf("the developer's stack: %v, %s", err, out)
	}
	says(t, c.orch("audit"), "stack shop-eu: run (release 1), from 127.0.0.1")
	out, err := as("dev", "run", "-d", c.write("b.star", `stack("bank")`)).CombinedOutput()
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
	guest := &mockoidc.MockUser{Subject: "2", Email: "guest@example.com", EmailVerified: true}
	if got := login("guest", guest, file); !strings.Contains(got, "your role is view") {
		t.Errorf("the guest: %s", got)
	}
	other := &mockoidc.MockUser{Subject: "3", Email: "dev@example.com", EmailVerified: true, Groups: []string{"devs"}}
	if got := login("other", other, file); !strings.Contains(got, `another operator "dev@example.com"`) {
		t.Errorf("somebody else with that address: %s", got)
	}
	stranger := &mockoidc.MockUser{Subject: "4", Email: "x@evil.test", EmailVerified: true, Groups: []string{"admins"}}
	if got := login("stranger", stranger, file); !strings.Contains(got, "x@evil.test has no role in this cluster") {
		t.Errorf("the stranger: %s", got)
	}
	if got := c.orch("operator", "ls"); !strings.Contains(got, "guest@example.com") || strings.Contains(got, "evil") {
		t.Errorf("the operators:\n%s", got)
	}

	c.orch("cluster", "login", "off")
	if got := login("guest", guest); !strings.Contains(got, "nobody can log in to this cluster") {
		t.Errorf("after it was switched off: %s", got)
	}
	c.orch("down")
}
