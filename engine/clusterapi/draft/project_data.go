package draft

import (
	"bytes"
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/lazyregexp"
)

// This file guesses which folders and files of a Compose project hold a program's data.

// hasFolderForData reports whether one of the project's folders that a service may write to is meant for data.
func hasFolderForData(stack *api.StackSpec, svc *api.ServiceSpec) bool {
	return slices.ContainsFunc(svc.Task.Mounts, func(m *api.Mount) bool {
		vol := spec.ProjectVolume(stack, svc, m)
		return vol != nil && !m.ReadOnly && isMeantForData(stack, svc.Task, m, vol)
	})
}

// dataPath matches the usual places of data. A program may not write there until it stops, as Redis does.
var dataPath = lazyregexp.New(`(?i)^/var/lib/|(data|db|database|state|storage|store|saves?)(/|$)`)

// dataSetting matches a setting that tells a program where to save, and captures the path: `dir ./`, `cd /redis`,
// `--data-dir=/app` or `STATE_FILE=/app/state.json`.
var dataSetting = lazyregexp.New(
	`(?i)(?:(?:^|\s|--)(?:dir|cd)|(?:data|db|database|state|storage|save|dump|persistence)[-_.]?` +
		`(?:dir|directory|path|file|location))["']?[\s=:]+["']?([./][^\s"',;]*)`)

// isMeantForData reports whether a folder has a database, or its program is told to save there. That shows before the
// first write, which may only come when the task stops.
func isMeantForData(stack *api.StackSpec, task *api.TaskSpec, m *api.Mount, vol *api.VolumeSpec) bool {
	settings := slices.Concat(task.Entrypoint, task.Command)
	for name, value := range task.Env {
		settings = append(settings, name+"="+value)
	}
	for _, ref := range task.Configs {
		settings = append(settings, string(spec.Find(stack.Configs, ref.Name).GetContent()))
	}
	// The folder may hold the program's configuration, so its files are searched for settings too.
	for _, ref := range vol.Files {
		content := spec.Find(stack.Configs, ref.Name).GetContent()
		if bytes.HasPrefix(content, []byte(sqliteHeader)) {
			return true
		}
		// In the folder's own files, a relative path may mean that folder, as a start script can change to it first.
		isRelative := func(match [][]byte) bool { return match[1][0] == '.' }
		if slices.ContainsFunc(dataSetting.Compiled().FindAllSubmatch(content, -1), isRelative) {
			return true
		}
		settings = append(settings, string(content))
	}
	for _, match := range dataSetting.FindAllStringSubmatch(strings.Join(settings, " "), -1) {
		if isAtOrBelow(path.Clean(match[1]), path.Clean(m.Target)) {
			return true
		}
	}
	return false
}

// sqliteHeader starts every SQLite database: https://www.sqlite.org/fileformat.html#the_database_header
const sqliteHeader = "SQLite format 3\x00"

// isOfDatabase reports whether a file of a volume is an SQLite database, or one of the files beside that.
func isOfDatabase(stack *api.StackSpec, vol *api.VolumeSpec, name string) bool {
	for _, suffix := range journalSuffixes {
		name = strings.TrimSuffix(name, suffix)
	}
	content := spec.Find(stack.Configs, fileAt(vol.Files, name).GetName()).GetContent()
	return bytes.HasPrefix(content, []byte(sqliteHeader))
}

// journalSuffixes name the files that SQLite keeps beside a database, and DuckDB's .wal. They would corrupt any other
// version of it: https://www.sqlite.org/howtocorrupt.html#_mispairing_database_files_and_hot_journals
var journalSuffixes = []string{"-wal", "-shm", "-journal", ".wal"}

// isOutdatedJournal reports whether a deployed file belongs to a database that the checkout has another version of.
func isOutdatedJournal(deployed, checkout []*api.FileRef, name string) bool {
	for _, suffix := range journalSuffixes {
		if database, isJournal := strings.CutSuffix(name, suffix); isJournal {
			next := fileAt(checkout, database)
			return next != nil && next.Digest != fileAt(deployed, database).GetDigest()
		}
	}
	return false
}
