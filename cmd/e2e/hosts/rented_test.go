package hosts

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
	"orch/internal/testneed"
)

//orch:covers engine/membership cmd/internal/bootstrap cmd/internal/daemon cmd/internal/sshexec

// An operator on the internet gets a context that works, or advice that does.
func TestBootstrapOnRentedServers(t *testing.T) {
	t.Parallel()
	testneed.Programs(t, "sudo")
	set, o := operatorOf(t, 3, testhosts.Options{SSH: true, Rented: true})
	e2e.Must(t, os.Chmod(o.file("ssh", "#!/bin/sh\nexec /usr/bin/ssh -F "+o.ssh+" \"$@\"\n"), 0o755))
	n1 := set.Hosts[0]
	bootstrap := func(options string) string {
		var lines string
		for _, h := range set.Hosts {
			lines += fmt.Sprintf("%s@%s name=%s %s\n", set.User(), h.Outside, h.Name, options)
		}
		return o.run(0, "bootstrap", "-F", o.ssh, "--cluster", "prod", o.file("hosts.txt", lines))
	}
	const closed = "Warning: context prod can't reach n1, n2, n3 from this machine, so commands will fail"

	// The provider's firewall is closed, and the way over SSH is open, although a login prints a banner.
	e2e.Must(t, e2e.On(t, n1, "sh", "-c", "echo echo Welcome >>~"+set.User()+"/.bashrc").Run())
	e2e.Must(t, set.OpenPorts(t.Context(), "22"))
	e2e.Says(t, bootstrap(""), "Public addresses, for contexts and DNS: n1 "+n1.Outside, closed, "TCP port 4747")
	again := bootstrap("")
	e2e.Says(t, again, "Nothing to do", closed)
	for _, advice := range regexp.MustCompile(`(?m)^  orch (.*)`).FindAllStringSubmatch(again, -1) {
		o.run(0, strings.Fields(advice[1])...)
	}
	e2e.Says(t, o.run(0, "node", "inspect", "n1"), "address       "+n1.Addr, "public        "+n1.Outside)
	if out := bootstrap(""); strings.Contains(out, "Warning") || strings.Contains(out, "Switched") {
		t.Errorf("the context over SSH works, so it should stay in use:\n%s", out)
	}

	// Once the port is open, the saved context works, and so does one for somebody else.
	e2e.Must(t, set.OpenPorts(t.Context(), "22, 4747"))
	o.run(0, "context", "use", "prod")
	e2e.Says(t, o.run(0, "operator", "add", "ci", "--out", "ci.json"),
		"Cluster: prod at "+n1.Outside+":4747 and 2 more engines")
	o.run(0, "--context", "ci.json", "node", "ls")

	// A context with only private addresses, as earlier versions saved it, is repaired by a bootstrap.
	path := o.dir + "/contexts/contexts/prod.json"
	saved := e2e.Read(t, path)
	for _, h := range set.Hosts {
		saved = strings.ReplaceAll(saved, h.Outside, h.Addr)
	}
	e2e.Must(t, os.WriteFile(path, []byte(saved), 0o600))
	if out := bootstrap(""); strings.Contains(out, "Warning") {
		t.Errorf("the context isn't repaired:\n%s", out)
	}
	o.run(0, "node", "ls")

	// Bootstrap leaves what the operator has chosen, unless the inventory says otherwise.
	o.run(0, "node", "public-address", "n1", "n1.test")
	e2e.Says(t, bootstrap(""), "Nothing to do")
	e2e.Says(t, bootstrap("public=none"), "n1 none, n2 none, n3 none.")
}
