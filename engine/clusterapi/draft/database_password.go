package draft

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/shellwords"
)

// The official images of databases only read their passwords when they create their files (docker-entrypoint.sh in
// docker-library/postgres, docker-library/mysql, docker-library/mongo and MariaDB/mariadb-docker). A later change
// reaches the clients, but not the database.

// databaseImage describes the official image of a database.
type databaseImage struct {
	dataFolder string
	logins     []databaseLogin
}

// databaseLogin is a user whose password the image takes from a variable, or from the file that VARIABLE_FILE names.
type databaseLogin struct {
	passwordVariables []string // the first one that is set counts
	userVariables     []string // likewise
	defaultUser       string
	client            string // a command that logs in, with %s for the user
	statement         string // what to enter there, with 'USER' for the user
}

const alterRoot = "ALTER USER IF EXISTS 'root'@'localhost' IDENTIFIED BY 'NEW', 'root'@'%' IDENTIFIED BY 'NEW';"

// databaseImages are keyed by the last part of their names, so that mirrors count too.
var databaseImages = map[string]databaseImage{
	"postgres": {"/var/lib/postgresql", []databaseLogin{{
		passwordVariables: []string{"POSTGRES_PASSWORD"}, userVariables: []string{"POSTGRES_USER"},
		defaultUser: "postgres", client: "psql -U %s -d postgres", statement: `\password`,
	}}},
	"mysql": {"/var/lib/mysql", []databaseLogin{{
		passwordVariables: []string{"MYSQL_PASSWORD"}, userVariables: []string{"MYSQL_USER"},
		client: "mysql -u %s -p", statement: "ALTER USER USER() IDENTIFIED BY 'NEW';",
	}, {
		passwordVariables: []string{"MYSQL_ROOT_PASSWORD"},
		defaultUser:       "root", client: "mysql -u %s -p", statement: alterRoot,
	}}},
	"mariadb": {"/var/lib/mysql", []databaseLogin{{
		passwordVariables: []string{"MARIADB_PASSWORD", "MYSQL_PASSWORD"},
		userVariables:     []string{"MARIADB_USER", "MYSQL_USER"},
		client:            "mariadb -u %s -p", statement: "SET PASSWORD = PASSWORD('NEW');",
	}, {
		passwordVariables: []string{"MARIADB_ROOT_PASSWORD", "MYSQL_ROOT_PASSWORD"},
		defaultUser:       "root", client: "mariadb -u %s -p", statement: alterRoot,
	}}},
	"mongo": {"/data/db", []databaseLogin{{
		passwordVariables: []string{"MONGO_INITDB_ROOT_PASSWORD"},
		userVariables:     []string{"MONGO_INITDB_ROOT_USERNAME"},
		client:            "mongosh -u %s admin",
		statement:         "db.changeUserPassword('USER', passwordPrompt())",
	}}},
}

// findLockouts describes each password that a draft changes although its database has files. Which password those files
// have is unknown: the operator may have changed it there first, or the draft may repair a mismatch.
func (b *Builder) findLockouts(v state.View, old *api.StackSpec, d *Draft) (all []string) {
	if d.isBlind {
		return nil // the caller must not learn whether a value equals a secret
	}
	stack := d.Release.Spec
	for _, svc := range stack.Services {
		all = append(all, findLibraryLockouts(v, old, svc)...)
		image, isDatabase := officialDatabase(svc)
		if !isDatabase {
			continue
		}
		before := holderOfFiles(v, old, stack, svc, cmp.Or(svc.Task.Env["PGDATA"], image.dataFolder))
		if before == nil {
			continue
		}
		oldEnv := taskEnvironment{before.Task, b.openSecrets(v, old, nil)}
		newEnv := taskEnvironment{svc.Task, b.openSecrets(v, stack, d.newSecrets)}
		for _, login := range image.logins {
			_, oldPassword := oldEnv.first(login.passwordVariables)
			variable, newPassword := newEnv.first(login.passwordVariables)
			if oldPassword == "" || newPassword == "" || oldPassword == newPassword {
				continue
			}
			id := spec.ServiceID(stack.Name, svc.Name)
			steps := login.stepsToChange(id, before.Task)
			if phrase.CauseOf(d.Release).GetCode() == phrase.RotateSecret("").Code {
				steps += ". Then give orch the same password with --from FILE."
			}
			if !d.isRollback {
				all = append(all, lockoutByChange(variable, id, steps))
				continue
			}
			// --keep-secrets doesn't help if the password is in the spec itself.
			_, withKeptSecrets := taskEnvironment{svc.Task, oldEnv.secrets}.first(login.passwordVariables)
			all = append(all, lockoutByRollback(variable, id, steps, withKeptSecrets == oldPassword))
		}
	}
	return all
}

// officialDatabase returns the image of a service that leaves its passwords to that image.
func officialDatabase(svc *api.ServiceSpec) (databaseImage, bool) {
	if svc.Mode == api.ModeJob || hasLibraryScripts(svc) {
		return databaseImage{}, false
	}
	name, _, _ := strings.Cut(path.Base(spec.WithoutDigest(svc.Task.Image)), ":")
	image, isKnown := databaseImages[name]
	return image, isKnown
}

// hasOfficialDatabase reports whether a stack runs an official image of a database, by itself or through the library.
func hasOfficialDatabase(stack *api.StackSpec) bool {
	return slices.ContainsFunc(stack.GetServices(), func(svc *api.ServiceSpec) bool {
		_, isDatabase := officialDatabase(svc)
		return isDatabase || len(libraryPasswords(svc)) > 0
	})
}

// holderOfFiles returns the service of old whose files in a folder svc goes on with, or nil. That is svc itself, or a
// service that the stack drops, as when the database is renamed.
func holderOfFiles(v state.View, old, stack *api.StackSpec, svc *api.ServiceSpec, folder string) *api.ServiceSpec {
	for _, before := range old.GetServices() {
		_, isDatabase := officialDatabase(before)
		isRenamed := isDatabase && spec.Find(stack.Services, before.Name) == nil
		if (before.Name == svc.Name || isRenamed) && keepsFiles(v, stack, before, svc, folder) {
			return before
		}
	}
	return nil
}

// keepsFiles reports whether a service goes on with the same existing data in, or around, a folder of its tasks.
func keepsFiles(v state.View, stack *api.StackSpec, before, next *api.ServiceSpec, folder string) bool {
	return slices.ContainsFunc(next.Task.Mounts, func(m *api.Mount) bool {
		isSame := func(o *api.Mount) bool { return o.Type == m.Type && o.Source == m.Source }
		isKept := m.Type != api.MountTmpfs && slices.ContainsFunc(before.Task.Mounts, isSame)
		if !isKept || !spec.Overlap(path.Clean(m.Target), path.Clean(folder)) {
			return false
		}
		return !isKnownToBeNew(v, stack, spec.SourceOf(stack, next.Name, m))
	})
}

// isKnownToBeNew reports whether no task has started on a volume or a folder yet, as after a failed first release. The
// cluster has no rows for some data, such as that on shared storage.
func isKnownToBeNew(v state.View, stack *api.StackSpec, name string) bool {
	rows := slices.DeleteFunc(v.VolumesOf(stack.Name), func(row *api.Volume) bool {
		return row.InTrash() || !spec.MayName(name, row.Name())
	})
	return len(rows) > 0 && !slices.ContainsFunc(rows, func(row *api.Volume) bool { return row.Exists })
}

func lockoutByChange(variable, service, steps string) string {
	return fmt.Sprintf("%s of %s changes, but its image only reads that on an empty volume. Unless the database "+
		"already has the new password, clients that use it are locked out. To change it there, %s",
		variable, service, steps)
}

func lockoutByRollback(variable, service, steps string, canKeepSecret bool) string {
	text := fmt.Sprintf("%s of %s goes back to an earlier value, but its image only reads that on an empty volume. "+
		"If the password was changed in the database meanwhile, clients that use it are locked out. ",
		variable, service)
	if canKeepSecret {
		text += "A rollback with --keep-secrets leaves the password as it is. "
	}
	return text + "To let them in after the rollback, deploy the newer password again with --accept lockout, or " +
		"change it back in the database: " + steps
}

// stepsToChange says how to change the password in the database, as the end of a sentence.
func (l databaseLogin) stepsToChange(service string, running *api.TaskSpec) string {
	user := l.user(running)
	client := fmt.Sprintf(l.client, shellwords.Quote(user))
	statement := strings.ReplaceAll(l.statement, "'USER'", "'"+user+"'")
	return fmt.Sprintf("run `orch exec -it %s %s`, with the database's present password if it asks for one, and "+
		"enter `%s`", service, client, statement)
}

// user returns the name of the user, or a placeholder if that is a secret.
func (l databaseLogin) user(t *api.TaskSpec) string {
	const placeholder = "USER"
	for _, variable := range l.userVariables {
		name := t.Env[variable]
		if api.HasSecret(name) || t.Env[variable+"_FILE"] != "" {
			return placeholder
		}
		if name != "" {
			return name
		}
	}
	return cmp.Or(l.defaultUser, placeholder)
}

// taskEnvironment is a task with the values of its stack's secrets, by name. Comparing values instead of declarations
// keeps a password that only moves into a secret from counting as changed.
type taskEnvironment struct {
	task    *api.TaskSpec
	secrets map[string]string
}

// first returns the first of some variables that has a value, itself or in the secret that VARIABLE_FILE names.
func (e taskEnvironment) first(variables []string) (variable, value string) {
	for _, variable := range variables {
		if text := e.task.Env[variable]; text != "" {
			return variable, api.FillSecrets(text, e.secrets)
		}
		file := e.task.Env[variable+"_FILE"]
		for _, ref := range e.task.Secrets {
			if file != "" && !ref.ValueOnly && path.Clean(ref.Path) == path.Clean(file) {
				return variable + "_FILE", strings.TrimRight(e.secrets[ref.Name], "\r\n")
			}
		}
	}
	return "", ""
}

// openSecrets returns the values of a stack's secrets by name. unstored are those that a draft is about to add.
func (b *Builder) openSecrets(v state.View, stack *api.StackSpec, unstored []*api.SecretValue) map[string]string {
	values := map[string]string{}
	for _, sec := range stack.Secrets {
		for _, s := range slices.Concat(unstored, v.SecretValues(spec.SecretOwner(stack.Name, sec), sec.Name)) {
			if s.Name != sec.Name || s.Digest != sec.Digest {
				continue
			}
			if value, err := b.Key.Open(state.SecretID(s.Stack, s.Name), s.Sealed); err == nil {
				values[sec.Name] = string(value)
			}
		}
	}
	return values
}
