package quorum

import (
	"fmt"
	"time"
)

// Contact is a leader's response to the announcement of an engine whose raft knows no leader. It proves that the
// cluster has one. The zero value is none.
type Contact struct {
	At      time.Time
	Leader  string // its name; "": unknown, as older leaders name neither themselves nor Through
	Through string // the name of the engine that has forwarded the announcement; "": none has
}

// contactLasts is how long a contact counts. The next announcement has succeeded or failed by then.
const contactLasts = 5 * time.Second

// CutOff returns what an engine that follows no leader knows about the leader of the others, in words for people. It
// returns "" if nothing shows that they have one. self is the engine's name.
func CutOff(self string, c Contact, now time.Time) string {
	switch {
	case c.At.IsZero() || now.Sub(c.At) >= contactLasts:
		return ""
	case c.Leader == "":
		return "the cluster has a leader, but this engine is cut off from it"
	case c.Through == "":
		// A firewall may only let this engine open connections, or the leader has yet to notice that it has started.
		return fmt.Sprintf("%s leads the cluster and responds to this engine (%s), but its updates don't arrive here",
			c.Leader, self)
	}
	return fmt.Sprintf("%s leads the cluster and %s reaches it, but this engine (%s) is cut off from it",
		c.Leader, c.Through, self)
}
