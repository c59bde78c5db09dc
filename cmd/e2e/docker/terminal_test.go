package docker

import (
	"testing"

	"orch/cmd/e2e"
)

// A container's terminal gets the operator's size and keys, and outlives who detaches.
func TestAttachWithATerminal(t *testing.T) {
	c := e2e.NewLocal(t)
	c.Orch("run", "-d", c.Write("s.star", `stack("tty", services = [service("a", image = "`+suiteImage(c)+`",
    entrypoint = ["/prog"], command = ["size=100x30", "copy"], stdin = True, tty = True,
    update = rollout(monitor = "0s"))])`))
	for _, word := range []string{"first", "second"} {
		cmd := c.Command("attach", "tty/a.1#1")
		p := e2e.SitAt(t, cmd)
		p.Sees("Ctrl-P Ctrl-Q detaches")
		c.Eventually("the terminal passes keys on", p.IsRaw)
		p.Types(word + "\r")
		p.Sees(word) // the echo
		p.Sees(word)
		p.Types("\x10\x11")
		e2e.Must(t, cmd.Wait())
		if p.IsRaw() {
			t.Error("the terminal is left raw")
		}
	}
}
