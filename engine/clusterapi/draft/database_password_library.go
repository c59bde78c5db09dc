package draft

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/prose"
)

// postgres() and mariadb() set their passwords at each start. mariadb() also reloads them, and accepts the old ones
// until its clients are replaced (reconcile/passwords.go). PostgreSQL has only one password for each role.

func hasLibraryScripts(svc *api.ServiceSpec) bool {
	return slices.ContainsFunc(svc.Task.Configs, func(f *api.FileRef) bool {
		return strings.HasPrefix(f.Path, "/opt/orch/")
	})
}

// libraryPasswords returns the passwords that a server of the library sets, and none for any other service.
func libraryPasswords(svc *api.ServiceSpec) []*api.FileRef {
	env := svc.Task.Env
	isServer := env["POSTGRES_USER"] != "" || env["MARIADB_USER"] != "" // as opposed to an archive
	if !isServer || !hasLibraryScripts(svc) {
		return nil
	}
	logins := env["POSTGRES_PASSWORD_FILE"] + " " + env["ORCH_PG_DATABASES"] + " " + env["ORCH_MARIADB_LOGINS"]
	words := strings.Fields(strings.ReplaceAll(logins, ":", " "))
	return filter(svc.Task.Secrets, func(f *api.FileRef) bool { return slices.Contains(words, f.Path) })
}

// reloadLibraryPasswords gives the passwords of a playbook's mariadb() an on_change. The library can't do that: a
// password may be the playbook's own secret, and an older engine would restart the server for the change.
func (d *Draft) reloadLibraryPasswords() {
	if !d.isFromPlaybook() {
		return // any other draft keeps the tasks of an earlier release
	}
	for _, svc := range d.Release.Spec.Services {
		if !reconcile.AcceptsOtherPasswords(svc.Task) {
			continue
		}
		svc.Task = proto.CloneOf(svc.Task) // clients may share its FileRefs
		for _, password := range libraryPasswords(svc) {
			password.OnChange = api.OnChangeFile
		}
	}
}

// keepPasswordReloads gives the passwords of t their deployed on_change, which only changes along with the scripts.
func keepPasswordReloads(deployed, t *api.TaskSpec) {
	if !reconcile.AcceptsOtherPasswords(deployed) && !reconcile.AcceptsOtherPasswords(t) {
		return
	}
	for _, password := range libraryPasswords(&api.ServiceSpec{Task: t}) {
		password.OnChange = fileAt(deployed.Secrets, password.Path).GetOnChange()
	}
}

// findLibraryLockouts describes each password that a server of the library would stop accepting while clients have it.
func findLibraryLockouts(v state.View, old *api.StackSpec, server *api.ServiceSpec) (all []string) {
	if reconcile.AcceptsOtherPasswords(server.Task) {
		return nil
	}
	for _, password := range libraryPasswords(server) {
		before := secretRef(spec.Find(old.GetServices(), server.Name), password.Name)
		if before == nil || before.Digest == password.Digest {
			continue
		}
		clients := runningClients(v, old, password.Name)
		if len(clients) == 0 {
			continue
		}
		advice := fmt.Sprintf("stop the stack first, with `orch stack stop %s`", old.Name)
		if server.Task.Env["MARIADB_USER"] != "" {
			advice = "update its scripts first, by deploying with --refresh " + server.Name
		}
		all = append(all, fmt.Sprintf("%s can only accept one value of secret %s, so the old tasks of %s can't log in "+
			"from its restart until they are replaced. To avoid that, %s",
			spec.ServiceID(old.Name, server.Name), password.Name, prose.List(spec.Names(clients)), advice))
	}
	return all
}

// runningClients returns the services that have a secret and live tasks, except for jobs and the library's own.
func runningClients(v state.View, stack *api.StackSpec, secret string) []*api.ServiceSpec {
	return filter(stack.Services, func(svc *api.ServiceSpec) bool {
		if svc.Mode == api.ModeJob || hasLibraryScripts(svc) || secretRef(svc, secret) == nil {
			return false
		}
		return slices.ContainsFunc(v.TasksOf(spec.ServiceID(stack.Name, svc.Name)), state.Live)
	})
}
