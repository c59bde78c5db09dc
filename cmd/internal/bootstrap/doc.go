// Package bootstrap installs orch on Linux hosts over SSH and makes them nodes
// of one cluster, upgrades them, and removes everything again.
//
// Read parses an inventory; package sshexec connects to its hosts. Run, Upgrade
// and Reset first probe every host, which changes nothing, derive findings and
// a plan from the facts (Finding, Op; pure functions), and only then change
// anything, under a lock on each host. The part before that is the preflight,
// and the hosts that pass it are called good. Steps that are done are skipped: a
// second Run of the same inventory changes nothing, and one after a failure
// does the rest.
//
// A cluster is only founded if no listed host may have one already, as a
// second, empty cluster would take the first one's place in the contexts. Such
// a host is called a stranger.
//
// With Options.Restore, the first engine gets its cluster from a backup, and
// keeps a record of the old nodes (datadir.Restored). The other hosts join as
// usual, and inherit from the nodes with their names. That record is how a
// second run recognizes its own work, and any host that is left from before.
//
// A command set is the version of the entries in a cluster's log. A binary
// can't read data of a newer set than the one that it supports.
//
// A rehearsal is a trial restore on spare hosts. It has the real cluster's id.
//
// On a host the package needs a POSIX shell and root, by itself or by sudo;
// the binary that it uploads does what concerns keys and the cluster
// (`orch host …`). No secret is on a command line, and no token is sent: a
// node's key stays on its host, which sends only a certificate request.
//
// No function is safe for concurrent use with the same Options; each works on
// many hosts at a time.
package bootstrap
