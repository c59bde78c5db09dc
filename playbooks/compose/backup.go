package compose

import (
	"slices"
	"strconv"
	"strings"

	"orch/internal/spelling"
)

// backupKey is false, the name of a backup target, or a mapping with the arguments of backup(). It may be set for a
// volume, or for a mount that names none (backup_mount.go).
const backupKey = "x-orch-backup"

// backupKeys are the keys of that mapping. A job for `verify` needs a playbook.
var backupKeys = []string{
	"target", "every", "keep", "consistency", "dump", "restore", "before", "after", "service", "max_pause", "timeout",
	"verify_every",
}

// checkBackupKey reports a backupKey in the mapping at path that would have no effect. It also reserves the names
// backup and dump, because the variable of a service named backup would hide the builtin that the key needs.
func (im *importer) checkBackupKey(path []string, m map[string]any) {
	isAllowed := isDefinitionIn("volumes", path) || isMountPath(path)
	if _, has := m[backupKey]; !has {
		if isDefinitionIn("volumes", path) {
			im.checkBackupTypos(path, m)
		}
		return
	}
	if !isAllowed {
		im.problem(below(path, backupKey), "%s belongs in a named volume's definition, under volumes at the top of "+
			"the file, or in the mount of a folder, written as %s", backupKey, backupMountExample)
	}
	im.names.reserve("backup", "dump")
}

// checkBackupTypos reports the keys of a volume that were meant to be backupKey. Like any unknown extension, they would
// be ignored, and the volume would have no backups.
func (im *importer) checkBackupTypos(path []string, m map[string]any) {
	for _, key := range im.keysInOrder(path, m) {
		lower := strings.ToLower(key)
		known := []string{pinKey, copiesKey, backupKey}
		if strings.HasPrefix(lower, "x-orch") && spelling.Nearest(lower, known) == backupKey {
			im.problem(below(path, key), "orch doesn't know the key %q; did you mean %q?", key, backupKey)
		}
	}
}

// backup returns the argument `backup` of the volume or the mount that is defined at a path, or nil.
func (im *importer) backup(root []string, definition any) node {
	v, has := mapOf(definition)[backupKey]
	at := below(root, backupKey)
	given := mapOf(v)
	if target, isName := v.(text); isName {
		given = map[string]any{"target": target}
	}
	hasDump := given["dump"] != nil
	hasRestore := given["restore"] != nil
	switch {
	case !has:
		return nil
	case v == false:
		return word("False")
	case given["target"] == nil:
		im.problem(at, "%s must be false, the name of a backup target, or a mapping with the key target", shown(at))
		return nil
	case hasDump != hasRestore, hasDump && given["consistency"] != nil:
		im.problem(at, "%s: dump and restore belong together, and take the place of consistency", shown(at))
		return nil
	}
	c := fn("backup", scalar(given["target"]))
	for _, key := range im.keysInOrder(at, given) {
		here := below(at, key)
		v := given[key]
		switch key {
		case "target", "restore":
			continue // target is the first argument, and restore is read with dump
		case "keep":
			c.with(key, im.backupRetention(here, v))
		case "dump":
			restore := im.backupCommand(below(at, "restore"), given["restore"])
			c.with("consistency", fn("dump", im.backupCommand(here, v)).with("restore", restore))
		case "before", "after":
			c.with(key, im.backupCommand(here, v))
		case "service":
			if s := im.byName[im.substitute(here, v)]; s != nil {
				v = text(s.nameInStack)
			}
			c.with(key, scalar(v))
		default:
			if key == "verify" {
				im.problem(here, "verify takes a job, which needs a playbook: `orch import` writes one")
			} else if !slices.Contains(backupKeys, key) {
				im.problem(here, "%s has no key %q: use %s", backupKey, key, strings.Join(backupKeys, ", "))
			}
			c.with(key, scalar(v))
		}
	}
	return c
}

// backupRetention returns the argument `keep`.
func (im *importer) backupRetention(at []string, v any) node {
	periods, isMapping := v.(map[string]any)
	if !isMapping {
		im.problem(at, "%s must be a mapping, such as {daily: 14}", shown(at))
	}
	var d dict
	for _, period := range im.keysInOrder(at, periods) {
		here := below(at, period)
		n, err := strconv.Atoi(im.substitute(here, periods[period]))
		if err != nil {
			im.problem(here, "%s must be a number", shown(here))
		}
		d = append(d, part{key: text(period), value: number(n), at: im.place(here)})
	}
	return d
}

// backupCommand returns a command of a backup.
func (im *importer) backupCommand(at []string, v any) node {
	all, isList := v.([]any)
	if !isList {
		im.problem(at, "%s must be a list, such as [sh, -c, COMMAND]", shown(at))
	}
	var l list
	for i, x := range all {
		word, isText := x.(text)
		if !isText { // YAML reads `echo a: b` as a mapping, and 010 as 8
			im.problem(below(at, strconv.Itoa(i)), "%s must be a list of strings: put this word in quotes", shown(at))
		}
		l = append(l, part{value: word})
	}
	return l
}
