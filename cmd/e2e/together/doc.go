// Package together has properties over the whole product, for the faults that lie between two features.
//
// It runs the real commands, the real handlers of the API and the leader's real decisions against the simulated nodes
// of package simulate, on the clock of testing/synctest. A case is a script of commands, faults and waits, drawn at
// random. These rules must hold for any script:
//
//   - No two running stacks claim one port or hostname.
//   - No task starts on empty data, and no copy is deleted early.
//   - No command on a stack shortens a history. A replay loses no more than its plan says, and brings back no discarded
//     data. No client of the database runs across the restore of its stack or the reversal, unless nobody can stop it.
//   - One command reverses the restore of a stack, even if its tasks don't become ready. If the data of a replaced copy
//     is gone, the refusal says how to do without that one.
//   - A service serves or can be woken. If not, doctor names it, and following doctor's advice ends the problem.
//   - Each of doctor's steps is accepted, after those that come before it. One without a condition changes its finding.
//     Its advice names no other command that the state can refuse.
//   - A refusal doesn't advise the command that was refused. What a command advises for now is accepted.
//   - After each line, health is what the agents run, once they have had a turn to report it. What isn't well has a
//     cause, and what doesn't move isn't called progressing.
//   - After each line, `orch status`, the web UI, doctor and the metrics show what verdict.Table says.
//   - A slow Docker, slow health checks or a hanging disk make no good release fail, and no slot hop between nodes.
//   - A limited operator changes nothing beyond its grants.
//   - No release gives the cluster's secret to a stack that has its own value.
//   - A secret appears in no response to a viewer, and in no event or webhook, even if a task prints it.
//   - Once a stack is gone and all retention has passed, nothing of it is left.
//
// A failure prints the shortest script that still fails. Save it as testdata/NAME.txt, and TestScripts keeps running
// it; with -v, that test prints all that happens.
//
// The files in testdata/script are another kind of script: what an operator types, and the expected output. TestScript
// runs them on the same simulation, and describes their commands.
//
// Raft, the data plane, certificates, alerts and the delivery of webhooks are not simulated, so no service fails its
// clients while its tasks are ready.
package together
