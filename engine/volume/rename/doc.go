// Package rename gives volumes new names without touching their data. It is pure, and uses these terms:
//
//   - The stored name is a volume's first name. It keeps that for good: in its rows, on disks, in backups and in
//     releases.
//   - An alias is any other name that it has or had. Resolve replaces aliases with stored names in each new release.
//   - The present name is the newest one, which operators see.
//   - A declared name is one in a playbook. If it is per-slot, written here as data-{slot}, it expands to another name
//     for each slot: data-1, data-2 and so on.
//
// After renames from a to b and from b to c, the stack's api.VolumeNames has the Aliases {b: a, c: a} and the Newest
// names {a: c}. So Stored("b") is "a", and Present("a") is "c". Both return other names as they are.
package rename
