package compose

import (
	"fmt"
	"reflect"
	"strconv"

	"orch/internal/shellwords"
)

// Backups of the data that a project gives no name, such as ./data. Only volumes have backups, so the key decides that
// a new folder becomes one. A folder that has data on a node never does, because its service would start empty.

// backupMountExample shows the long syntax of a mount, as the short one can't have a key.
const backupMountExample = "`{type: bind, source: ./data, target: /data, " + backupKey + ": offsite}`"

// mountBackup is a mount with backupKey.
type mountBackup struct {
	at         []string
	definition any
}

func hasBackupKey(definition any) bool {
	_, has := mapOf(definition)[backupKey]
	return has
}

// indexBackups gives the stores of a service the first of their mounts that has backupKey.
func (im *importer) indexBackups(s *service) {
	for i, x := range listOf(s.keys["volumes"]) {
		if !hasBackupKey(x) {
			continue
		}
		if d := im.storage().storeOf(im.parseMount(s, x)); d != nil && d.backup == nil {
			d.backup = &mountBackup{at: below(below(s.path, "volumes"), strconv.Itoa(i)), definition: x}
		}
	}
}

// storeOf returns the store of a mount, or nil if it has none, as for a named volume or a path of the node.
func (st *storage) storeOf(m mounted) *store {
	if m.isAnonymous() {
		return st.anonymous[anonymousKey{m.owner, m.place.target}]
	}
	return st.folders[m.path]
}

// backupOfMount returns the argument `backup` for the volume of a mount's store, or nil.
func (im *importer) backupOfMount(m mounted) node {
	d := im.storage().storeOf(m)
	if d == nil || d.backup == nil {
		return nil
	}
	return im.backup(d.backup.at, d.backup.definition)
}

// checkMountBackup reports a backupKey in a mount that would have no effect.
func (im *importer) checkMountBackup(m mounted, definition any) {
	if !hasBackupKey(definition) {
		return
	}
	at := below(m.at, backupKey)
	d := im.storage().storeOf(m)
	switch {
	case m.kind == "volume" && d == nil:
		im.problem(at, "%s belongs in the definition of the volume %s, under volumes at the top of the file",
			backupKey, m.value)
	case m.kind != "volume" && m.kind != "bind":
		im.problem(at, "a mount of type %s has no data to back up: remove %s", m.kind, backupKey)
	case d == nil:
		im.problem(at, "%s", im.hostFolderAdvice(m, "data"))
	case d.isAnonymous() || im.steps.kindOf(d, m) == asVolume:
		if !reflect.DeepEqual(mapOf(definition)[backupKey], mapOf(d.backup.definition)[backupKey]) {
			im.problem(at, "another mount of %s has a different %s: keep only one of them", d, backupKey)
		}
	case im.steps.kindOf(d, m) == asConfigs:
		im.problem(at, "%s is sent with each release, and keeps nothing that tasks write: remove %s", d, backupKey)
	default:
		im.problem(at, "%s", im.hostFolderAdvice(m, d.ownName()))
	}
}

// hostFolderAdvice says how the data in a node's folder gets into a volume of some name. The stack only starts if
// both tar and the import succeed: tar writes a valid archive even if it can't read some of the files.
func (im *importer) hostFolderAdvice(m mounted, volume string) string {
	stack := StackName(im.project.Name)
	return fmt.Sprintf("orch only backs up volumes, and %[1]s is a folder of the node. To move its data: mount "+
		"`%[2]s:%[3]s` instead, and define `%[2]s: {%[4]s: TARGET}` under volumes at the top of the file; stop "+
		"whatever uses the folder, as with `orch stack stop %[5]s`; deploy with `--no-start --accept empty-data`; "+
		"then run `(set -o pipefail; tar -C %[6]s -c . | orch volume import %[5]s/%[2]s --node NODE --yes) && "+
		"orch stack start %[5]s` in bash, with tar as root on the folder's machine. NODE is the node that is to keep "+
		"the data and run the service; `orch node ls` lists them",
		m.value, volume, m.place.target, backupKey, stack, shellwords.Quote(m.value))
}
