package cluster

import (
	"regexp"
	"strings"
	"testing"

	"orch/cmd/e2e"
)

// hostSights has every command of the README's table on several hosts.
var hostSights = map[string]e2e.Sight{
	"orch node ls":                                  {Shows: `n2 +engine +up`},
	"orch node inspect n1":                          {Shows: `engine +leader`},
	"orch cluster info":                             {Shows: `n1 \* +leader`},
	"orch node drain n1 --wait":                     {Shows: `Node n1 is drained`},
	"orch node drain n1 --stop --wait":              {Shows: `Node n1 is drained`},
	"orch node activate n1":                         {Shows: `Node n1 is active`},
	"orch rebalance":                                {Shows: `Nothing to move`},
	"orch node promote n4":                          {Shows: `n4 .*engine`},
	"orch node demote n1":                           {Shows: `n1 .*worker`},
	"orch node label n1 disk=ssd":                   {Shows: `disk=ssd`},
	"orch cluster leave":                            {Shows: `This host has left cluster`, At: "n1"},
	"orch node rm n3":                               {Shows: `there is no node "n3"`, Code: 1},
	"orch operator add ci --role deploy":            {Shows: `ci.orch-context.json`},
	"orch context import prod ci.orch-context.json": {Shows: "`orch context use prod`"},
	"orch context ls":                               {Shows: `prod +orch +deploy`},
	"orch context use prod":                         {Shows: `Commands use context prod`},
	"orch cluster backup FILE --save-key KEY":       {Shows: `Wrote FILE`},
	"orch cluster ca rotate":                        {Shows: `Rotated the CA`},
	"orch cluster autolock on":                      {Shows: `ORCHKEY-1-`},
	"orch cluster unlock":                           {Shows: `isn't locked`, Code: 1},
	"orch upgrade hosts.txt":                        {Shows: `hosts.txt: cannot read the inventory`, Code: 2},
}

// TestReadmeHosts creates a cluster by hand as the README does, and runs its commands for several hosts.
func TestReadmeHosts(t *testing.T) {
	f, text := newFleet(t), e2e.OpenManual(t)
	printed := regexp.MustCompile(`orch join --token (ORCH-1-engine-\S+)`)
	token := ""
	for line := range strings.Lines(text.Block(t, "orch cluster init")) {
		host, command, _ := strings.Cut(line, "$ orch ")
		command, _, _ = strings.Cut(command, " #")
		real := strings.NewReplacer("ORCH-1-engine-…", token, "10.0.0.11", f.address["n1"])
		words := strings.Fields(real.Replace(command))
		if f.address[host] == "" {
			words = append(words, "--name", host, "--advertise", f.host(host)) // as they share a machine
		}
		if m := printed.FindStringSubmatch(f.on(host, words...)); m != nil {
			token = m[1]
		}
	}
	f.voters("n1", "n1", "n2")
	f.join("n4", "n1", f.token("n1", "worker"))
	f.eventually("n4 is up", func() bool {
		out, _ := f.try("n1", "node", "ls") // its output is checked below
		return regexp.MustCompile(`(?m)^n4 +worker +up`).MatchString(out)
	})
	text.Walk(t, hostSights, func(line string, want e2e.Sight) {
		at := want.At
		if at == "" {
			at = "n2" // n1 doesn't stay an engine
		}
		cmd := f.command(at, strings.Fields(line)[1:]...)
		out, _ := cmd.CombinedOutput() // the exit code is checked below
		if code := cmd.ProcessState.ExitCode(); code != want.Code || !regexp.MustCompile(want.Shows).Match(out) {
			t.Errorf("`%s` ends with code %d, want %d, and has to show %s:\n%s", line, code, want.Code, want.Shows, out)
		}
	}, "## Managing nodes")
}
