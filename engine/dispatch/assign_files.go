package dispatch

import (
	"bytes"
	"fmt"
	"slices"
	"unicode/utf8"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/security/access"
	"orch/engine/spec"
	"orch/engine/state"
)

// addFilesAndRights gives an assignment its secrets, its configs and its rights to images, and returns the values of
// the secrets by name. declaredCommand is the playbook's command, which a job's run may have replaced in as.Spec.
//
// A secret or config that can't be found or decrypted is left out, and the assignment is sent without it.
func (b builder) addFilesAndRights(
	as *api.Assignment, svc *api.Service, names api.TaskNames, declaredCommand []string,
) map[string]string {
	as.ImageRights = access.ImageRights(b.view, svc.Stack, as.Spec)
	secretFiles, values := b.readSecrets(svc, as.Spec.GetSecrets())
	fillSecrets(as, declaredCommand, values)
	configFiles := b.renderConfigs(svc, as.Spec.GetConfigs(), names, values)
	as.Files = slices.Concat(as.Files, configFiles, secretFiles)
	return values
}

// addOtherPasswords lists in a database's file the values of its secrets that it has to accept.
func (b builder) addOtherPasswords(as *api.Assignment, svc *api.Service, revision *api.Revision) {
	i := slices.IndexFunc(as.Files, func(f *api.TaskFile) bool { return f.Path == reconcile.OtherPasswordsFile })
	if i < 0 {
		return
	}
	list := as.Files[i]
	for _, ref := range as.Spec.GetSecrets() {
		for _, digest := range reconcile.ListedPasswords(revision, ref) {
			if value := b.secret(svc, &api.FileRef{Name: ref.Name, Digest: digest}); value != nil {
				list.Content = fmt.Appendf(list.Content, "%s %x\n", ref.Path, bytes.TrimRight(value.Content, "\n"))
			}
		}
	}
}

// readSecrets returns the files of the secrets that have one, and the values of all secrets by name.
func (b builder) readSecrets(svc *api.Service, refs []*api.FileRef) (files []*api.TaskFile, values map[string]string) {
	values = map[string]string{}
	for _, ref := range refs {
		f := b.secret(svc, ref)
		if f == nil {
			continue
		}
		values[ref.Name] = string(f.Content)
		if !ref.ValueOnly { // otherwise only placeholders use the value
			files = append(files, f)
		}
	}
	return files, values
}

// renderConfigs returns the files of configs, with the placeholders for the task's names and for secrets filled in.
func (b builder) renderConfigs(
	svc *api.Service, refs []*api.FileRef, names api.TaskNames, secretValues map[string]string,
) (files []*api.TaskFile) {
	for _, ref := range refs {
		c := b.config(svc, ref)
		if c == nil {
			continue
		}
		// Secrets come last, so that nothing in their values is taken for a name's placeholder.
		text := api.FillSecrets(names.Fill(string(c.Content)), secretValues)
		files = append(files, &api.TaskFile{
			Name: ref.Name, Path: ref.Path, Mode: ref.Mode, Content: []byte(text), OnChange: ref.OnChange,
			Writable: ref.Writable, Folder: ref.Folder, IsLink: ref.IsLink, IsFolder: ref.IsFolder,
		})
	}
	return files
}

// fillSecrets gives an assignment the values of its secrets. The run of a job may have a command of its own, with text
// from anywhere, such as an event. So only the words of the declared command are filled in.
func fillSecrets(as *api.Assignment, declaredCommand []string, values map[string]string) {
	addValuesForAgent(as, values)
	// FillProgram fills in all words of the command. That is undone for the words that the playbook didn't declare, or
	// a placeholder in an event's text would put a secret into the job's arguments.
	unfilled := as.Spec.GetCommand()
	as.Spec, as.SecretEnv = api.FillProgram(as.Spec, values)
	for i, word := range unfilled {
		if api.HasSecret(word) && !slices.Contains(declaredCommand, word) {
			as.Spec.Command[i] = word // FillProgram has copied the spec, because it has a placeholder
		}
	}
}

// addValuesForAgent adds the values of the secrets that the agent itself needs.
func addValuesForAgent(as *api.Assignment, values map[string]string) {
	// The agent fills in the secrets of health checks and sidecars itself.
	names := api.CommandSecrets(as.Spec)
	for _, ref := range as.Spec.GetSecrets() {
		// The agent conceals secrets in its messages. It knows most values from their files, but this one has no file.
		if ref.ValueOnly {
			names = append(names, ref.Name)
		}
	}
	for _, name := range names {
		if value, ok := values[name]; ok && utf8.ValidString(value) { // protobuf refuses other strings
			if as.SecretValues == nil {
				as.SecretValues = map[string]string{}
			}
			as.SecretValues[name] = value
		}
	}
}

// config returns the config with a reference's name and digest, or nil. It searches all releases, because a task of an
// earlier version may start during a rollout.
func (b builder) config(svc *api.Service, ref *api.FileRef) *api.ConfigSpec {
	for _, release := range slices.Backward(b.view.Releases(svc.Stack)) {
		if c := spec.Find(release.Spec.Configs, ref.Name); c != nil && c.Digest == ref.Digest {
			return c
		}
	}
	b.log.Error("cannot find the content of a config", "service", svc.Id, "config", ref.Name)
	return nil
}

// secret returns a file with the decrypted value that has a reference's name and digest, or nil.
func (b builder) secret(svc *api.Service, ref *api.FileRef) *api.TaskFile {
	for _, stack := range []string{svc.Stack, ""} { // "" has the cluster's secrets
		for _, s := range b.view.SecretValues(stack, ref.Name) {
			if s.Digest != ref.Digest {
				continue
			}
			value, err := b.open(state.SecretID(stack, ref.Name), s.Sealed)
			if err != nil {
				b.log.Error("cannot decrypt a secret", "service", svc.Id, "secret", ref.Name, "error", err)
				return nil
			}
			return &api.TaskFile{
				Name: ref.Name, Path: ref.Path, Mode: ref.Mode, Content: value, Secret: true, OnChange: ref.OnChange,
			}
		}
	}
	return nil
}
