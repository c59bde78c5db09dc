package api

import (
	"slices"
	"strings"
)

// ClusterSubject is the subject of the backups of the cluster's state and images. Ids of volumes have a slash.
const ClusterSubject = "cluster"

// StackOfSubject returns the stack of a backup's subject, or "" for ClusterSubject.
func StackOfSubject(subject string) string {
	if subject == ClusterSubject {
		return ""
	}
	stack, _, _ := strings.Cut(subject, "/")
	return stack
}

// IsStackName reports whether the subject or the volume of a request is the name of a stack, for all of its volumes.
func IsStackName(name string) bool {
	return name != "" && name != ClusterSubject && !strings.Contains(name, "/")
}

// RepositoryPath returns the path of a subject's repository below its target.
func RepositoryPath(subject string) string {
	if subject == ClusterSubject {
		return ClusterSubject
	}
	return "volumes/" + subject
}

// HasCorruptData reports whether other backups may depend on some corrupt files. None depends on another's snapshot.
func HasCorruptData(files []string) bool {
	return slices.ContainsFunc(files, func(path string) bool { return !strings.HasPrefix(path, "snapshots/") })
}

// BackupKey returns the key of a backup or a run. With an empty id, it is the prefix of all keys of the subject.
func BackupKey(subject, id string) string { return subject + "\x00" + id }

// Key returns the key of the row.
func (b *Backup) Key() string { return BackupKey(b.GetSubject(), b.GetId()) }

// ShortID returns the start of the id, as restic shows it.
func (b *Backup) ShortID() string { return b.GetId()[:min(8, len(b.GetId()))] }

// Key returns the key of the row.
func (r *BackupRun) Key() string { return BackupKey(r.GetSubject(), r.GetId()) }

// Open reports whether the run is in progress.
func (r *BackupRun) Open() bool { return r != nil && r.Outcome == "" }

// Worked reports whether the node has reported the end of the run's current step.
func (r *BackupRun) Worked() bool { return r.GetWork() != nil && r.Work.Step == r.Step }

// IsEmpty reports whether a backup, which may be nil, is of a volume that had no files.
func (b *Backup) IsEmpty() bool {
	return b != nil && b.Subject != ClusterSubject && b.Size == 0 && b.Files == 0
}
