package readme

import (
	"fmt"
	"regexp"
	"testing"

	"orch/cmd/e2e"
)

// routeSights has every command of the manual's table on routes.
var routeSights = map[string]e2e.Sight{
	"orch route ls":                               {Shows: `www.shop.example.com +/ +redirected to shop.example.com`},
	"orch route inspect shop.example.com":         {Shows: `"state": "failing"`},
	"orch route check shop.example.com":           {Shows: `shop.example.com .*DNS +WRONG`, Code: 1},
	"orch route retry shop.example.com":           {Shows: `Requesting the certificate`},
	"orch route renew shop.example.com":           {Shows: `is failing: .orch route ls. says why`, Code: 1},
	"orch route root":                             {Shows: `no CA for hostnames yet`, Code: 1},
	"orch route settings":                         {Shows: `https port +\d+`},
	"orch route settings --email ops@example.com": {Shows: `e-mail +ops@example.com`},
}

// TestReadmeRoutes deploys the manual's playbook with a route, and runs the commands for routes. No CA answers.
func TestReadmeRoutes(t *testing.T) {
	r := &reader{Local: e2e.NewLocal(t), Manual: e2e.OpenManual(t), dir: t.TempDir()}
	text := r.Block(t, `redirect_from = ["www.shop.example.com"]`)
	text = r.replace(text, `image = "[^"]*"`, `runtime = "process", command = ["sleep", "987308"]`)
	r.write("empty.star", `stack("empty")`)
	r.write("web.star", text)
	r.types("orch run -d empty.star", e2e.Sight{})
	ports := fmt.Sprintf(" --http-port %d --https-port %d", e2e.FreePort(t), e2e.FreePort(t)) // 80 and 443 need root
	r.types("orch route settings --ca https://127.0.0.1:1/directory"+ports, e2e.Sight{Shows: "127.0.0.1:1"})
	r.types("orch run -d web.star", e2e.Sight{})
	r.Eventually("a request of the CA has failed", func() bool {
		out, _ := r.Command("route", "inspect", "shop.example.com").Output() // it may be too early
		return regexp.MustCompile(`"retry_at"`).Match(out)
	})
	r.Walk(t, routeSights, r.types, "# Routes and HTTPS")
}
