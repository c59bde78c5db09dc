package volumeorders

import "fmt"

// Claim is what the cluster's rows say about a volume of a task. The zero value lets the runtime create it.
type Claim struct {
	Exists   bool   // it may hold data, so the runtime must not create it
	Adopted  bool   // it is used although it has no labels
	Incoming bool   // an operation is about to fill it, so the runtime leaves it alone
	Former   string // the name of the Docker volume from before the cluster that was adopted for it, if any
	Folder   string // of a scratch task in runtime process: the folder that it gets instead of the volume
}

// Blocked is the error for a task that must wait for its data. That is the fault of neither its version nor its host:
// another node wouldn't have the data either.
type Blocked string

// Error implements error.
func (b Blocked) Error() string { return string(b) }

func blocked(format string, args ...any) Blocked { return Blocked(fmt.Sprintf(format, args...)) }

// Gone returns the error for a volume that has existed on this node, and doesn't any more.
func Gone(id string) Blocked {
	return blocked("volume %s is gone from this node: put its data back, "+
		"or start with an empty one: `orch volume abandon %s`", id, id)
}

// Unowned returns the error for a volume whose name in Docker is taken by one that no cluster owns.
func Unowned(id, name string) Blocked {
	return blocked("Docker has a volume %s that no cluster owns: use it with `orch volume adopt %s`, "+
		"or remove it with `docker volume rm %s`", name, id, name)
}
