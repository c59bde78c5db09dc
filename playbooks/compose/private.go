package compose

import (
	"path"
	"strings"

	"orch/internal/spelling"
)

// privateKey is the argument `private` of config(). It may be set for a config, or for a mount of a file or a folder.
const privateKey = "x-orch-private"

// privacyMark is a privateKey of the project.
type privacyMark struct {
	source    string // as in configUse, without a final slash
	isPrivate bool
}

// markPrivateConfigs gives the configs their argument `private`. A key is about files, so it also applies to other
// mounts of the same files. If keys disagree, the files are private.
func (im *importer) markPrivateConfigs() {
	marks := im.privacyMarks()
	for _, use := range im.configs {
		var argument node
		for _, mark := range marks {
			if !strings.HasPrefix(use.source+"/", mark.source+"/") {
				continue
			}
			if mark.isPrivate {
				argument = word("True")
				break
			}
			argument = word("False")
		}
		use.call.with("private", argument)
	}
}

func (im *importer) privacyMarks() (marks []privacyMark) {
	for name, definition := range mapOf(im.defined([]string{"configs"})) {
		if isPrivate, isSet := mapOf(definition)[privateKey].(bool); isSet {
			marks = append(marks, privacyMark{declaredConfigSource(name), isPrivate})
		}
	}
	for _, s := range im.services {
		for _, mount := range listOf(s.keys["volumes"]) {
			isPrivate, isSet := mapOf(mount)[privateKey].(bool)
			if !isSet {
				continue
			}
			if source := im.parseMount(s, mount).path; source != "" { // a host's files never become configs
				marks = append(marks, privacyMark{inBundle(path.Clean(im.expandHome(source))), isPrivate})
			}
		}
	}
	return marks
}

// checkPrivateKey reports a privateKey in the mapping at path that is misspelled, misplaced or not a boolean. If it
// were ignored like other extensions, its files would stay readable.
func (im *importer) checkPrivateKey(path []string, m map[string]any) {
	inConfig := isDefinitionIn("configs", path)
	inMount := isMountPath(path) && m["type"] == "bind"
	if inConfig || inMount {
		im.checkPrivateTypos(path, m)
	}
	value, isSet := m[privateKey]
	if !isSet {
		return
	}
	at := below(path, privateKey)
	if !inConfig && !inMount {
		im.problem(at, "%s belongs in a mount of type bind, or in a config's definition at the top of the file",
			privateKey)
		return
	}
	if _, isBool := value.(bool); !isBool {
		im.problem(at, "%s must be true or false", privateKey)
	}
}

func (im *importer) checkPrivateTypos(path []string, m map[string]any) {
	for _, key := range im.keysInOrder(path, m) {
		name, isOurs := strings.CutPrefix(strings.ToLower(key), "x-orch-")
		if isOurs && key != privateKey && spelling.Nearest(name, []string{"private"}) != "" {
			im.problem(below(path, key), "orch doesn't know the key %q; did you mean %q?", key, privateKey)
		}
	}
}
