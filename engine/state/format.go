package state

import "fmt"

// Format is the number in the header of a snapshot or backup. It says which binaries can read the file whole.
//
// What a snapshot holds only changes with a command set, as engines of mixed versions send snapshots to each other. So
// from FormatSet11 on, a format has the number of its command set, and a new set can't forget to raise it.
type Format uint32

// The formats. Their numbers are in files, and never change.
const (
	// FormatOriginal is the format of clusters up to command set 10. It began with 14 tables. Sets 5 to 8 added route
	// settings, issuers, certificates, ticket keys, webhooks and the audit log, without a new number. Engines of those
	// sets read no other number, so it is written until the last of them is upgraded.
	FormatOriginal Format = 1
	// FormatSet11 has the same layout, with the tables and fields of command set 11 (`since = 11` in engine/api).
	// Older binaries would call the tables corrupt and ignore the fields.
	FormatSet11 Format = 11
	// FormatSet12 adds the fields of command set 12 (`since = 12` in engine/api).
	FormatSet12 Format = 12
	// FormatSet13 adds the table of problems, and the other fields of command set 13.
	FormatSet13 Format = 13
	// FormatSet14 adds the fields of command set 14 (`since = 14` in engine/api).
	FormatSet14 Format = 14
	// FormatSet15 adds the fields of command set 15 (`since = 15` in engine/api).
	FormatSet15 Format = 15

	// FormatNewest is the newest format that this binary reads and writes.
	FormatNewest Format = CommandSet
)

// Format returns the format in which the view is written: the one that all engines of its cluster can read.
func (v View) Format() Format {
	if f := min(Format(v.Cluster().GetVersion()), FormatNewest); f >= FormatSet11 {
		return f
	}
	return FormatOriginal
}

// Check returns an error unless this binary reads the format: a *TooNewError if a newer one does.
func (f Format) Check() error {
	switch {
	case f > FormatNewest:
		return &TooNewError{Set: uint32(f)}
	case f != FormatOriginal && f < FormatSet11:
		return fmt.Errorf("no version of orch writes format %d", f)
	}
	return nil
}

// TooNewError means that data was written in a command set that this binary doesn't know.
type TooNewError struct{ Set uint32 }

// Error implements error.
func (e *TooNewError) Error() string {
	return fmt.Sprintf("it needs a newer orch, which supports command set %d; this one supports up to %d "+
		"(see `orch version -o json`)", e.Set, CommandSet)
}
