package bootstrap

import (
	"context"
	"fmt"
	"strings"
	"time"

	"orch/cmd/internal/sshexec"
	"orch/internal/shellwords"
)

// checkStrangers returns an error for each host that may have a cluster although bootstrap has found none on it. No
// cluster may be founded then: it would be a second, empty one, and the default context would switch to it. first is
// the host that the cluster would start on.
func checkStrangers(all []*HostState, o *Options, first *HostState) (findings []Finding, names []string) {
	for _, s := range all {
		fail := func(text, fix string) {
			findings = append(findings, Finding{Host: s.Host, Error: true, Text: text, Fix: fix})
			names = append(names, s.String())
		}
		if s.Err != nil {
			// The error is a finding already. A host that SSH didn't reach at all doesn't hold up the others.
			if s.shell != nil || s.mayRunOrch {
				names = append(names, s.String())
			}
			continue
		}
		// A restore that was interrupted leaves its record, but no cluster. Only the same host can start it over.
		repeatsRestore := o.Restore != nil && s == first
		switch f := s.Facts; {
		case f.Elsewhere != "":
			fail(f.describeElsewhere(),
				fmt.Sprintf("to add the hosts to that cluster: %s; to give it up, there: "+
					"ORCH_HOME=%s orch cluster leave --force", f.flagsFor(f.Elsewhere), shellwords.Quote(f.Elsewhere)))
		case f.Status == nil && f.Process != nil:
			fail(fmt.Sprintf("orch's process %d uses %s, and doesn't answer", f.Process.PID, o.DataDir),
				"wait for it, or end it")
		case f.Restored != nil && !repeatsRestore:
			fail("a restore was interrupted on it", "run that command again, or --reset the host")
		case f.State && f.Restored == nil:
			fail(o.DataDir+" has the files of a cluster that can't be read", "move them away, or --reset the host")
		}
	}
	return findings, names
}

// mayRunOrch reports whether a user who can't become root sees orch on a host, or can't tell.
func mayRunOrch(ctx context.Context, t sshexec.Transport, o *Options) bool {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	shell := &sshexec.Shell{Transport: t}
	out, err := shell.Output(ctx, unprivilegedScript, nil, o.DataDir, unitPath, o.supervisor(), "/proc")
	return err != nil || out != "none\n"
}

// errStrangers is the error of a run that has found strangers.
func errStrangers(names []string) error {
	return fmt.Errorf("nothing was changed: there may be a cluster on %s already, so no new one is created; "+
		"fix the errors above and run it again", strings.Join(names, ", "))
}
