package dispatch

import (
	"slices"
	"unicode/utf8"

	"orch/engine/api"
	"orch/engine/security/access"
	"orch/engine/spec"
	"orch/engine/state"
)

// addFilesAndRights gives an assignment its secrets, its configs and its rights to images, and returns the values of
// the secrets by name.
//
// A secret or config that can't be found or decrypted is left out, and the assignment is sent without it.
func (b builder) addFilesAndRights(
	as *api.Assignment, svc *api.Service, names api.TaskNames, declaredCommand []string,
) map[string]string {
	as.ImageRights = access.ImageRights(b.view, svc.Stack, as.Spec)
	// Secrets are read first, because the spec and the configs have placeholders for their values.
	values := map[string]string{}
	var secrets []*api.TaskFile
	for _, ref := range as.Spec.GetSecrets() {
		f := b.secret(svc, ref)
		if f == nil {
			continue
		}
		values[ref.Name] = string(f.Content)
		if !ref.ValueOnly { // otherwise only placeholders use the value, and it has no file
			secrets = append(secrets, f)
		}
	}
	fillSecrets(as, declaredCommand, values)
	for _, ref := range as.Spec.GetConfigs() {
		if c := b.config(svc, ref); c != nil {
			text := api.FillSecrets(names.Fill(string(c.Content)), values)
			as.Files = append(as.Files, &api.TaskFile{
				Name: ref.Name, Path: ref.Path, Mode: ref.Mode, Content: []byte(text), OnChange: ref.OnChange,
				Writable: ref.Writable, Folder: ref.Folder, IsLink: ref.IsLink, IsFolder: ref.IsFolder,
				Private: c.Private,
			})
		}
	}
	as.Files = append(as.Files, secrets...)
	return values
}

// fillSecrets gives an assignment the values of its secrets. The run of a job may have a command of its own, with text
// from anywhere, such as an event. So only the words of the declared command are filled in.
func fillSecrets(as *api.Assignment, declaredCommand []string, values map[string]string) {
	addValuesForAgent(as, values)
	// FillProgram fills in all words of the command. That is undone for the words that the playbook didn't declare, or
	// a placeholder in an event's text would put a secret into the job's arguments.
	command := as.Spec.GetCommand()
	as.Spec, as.SecretEnv = api.FillProgram(as.Spec, values)
	for i, word := range command {
		if api.HasSecret(word) && !slices.Contains(declaredCommand, word) {
			as.Spec.Command[i] = word // puts the placeholder back, in the copy that FillProgram has made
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

// config returns the config's content that a version refers to, from the newest release that has
// it, or nil.
func (b builder) config(svc *api.Service, ref *api.FileRef) *api.ConfigSpec {
	all := b.view.Releases(svc.Stack)
	for i := len(all) - 1; i >= 0; i-- {
		if c := spec.Find(all[i].Spec.Configs, ref.Name); c != nil && c.Digest == ref.Digest {
			return c
		}
	}
	b.log.Error("cannot find the content of a config", "service", svc.Id, "config", ref.Name)
	return nil
}

// secret returns the secret's decrypted value that a version refers to, or nil.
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
