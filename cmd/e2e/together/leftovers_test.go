package together

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

// rows has the rows of all tables, including future ones, by their encoding.
type rows map[string]proto.Message

func (all rows) apply(d state.Delta) error {
	for i, row := range []any{d.Before, d.After} {
		m, ok := row.(proto.Message)
		if !ok {
			continue
		}
		encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
		if err != nil {
			return err
		}
		if delete(all, string(encoded)); i == 1 {
			all[string(encoded)] = m
		}
	}
	return nil
}

// copyOf returns the arguments that select a row in the commands for volumes.
func copyOf(row *api.Volume) string {
	return fmt.Sprintf("%s --node %s --generation %d", row.Id, row.NodeName, row.Generation)
}

// checkNothingIsLeft ends all faults, removes all stacks and lets all retention pass. A preview must then be gone
// without a trace. So must any other stack, once an admin has removed its volumes, backups and secrets.
func (c *cluster) checkNothingIsLeft() {
	try := func(format string, args ...any) { _, _ = c.run(fmt.Sprintf(format, args...)) } // the result is checked
	try("target works")
	for _, host := range hosts {
		try("up %s", host)
	}
	try("wait 50h")                                               // previews expire
	for _, st := range slices.Backward(c.State.View().Stacks()) { // the others may use the network of "shop"
		if st.ExpiresAt == nil {
			try("orch stack rm %s --force", st.Name)
		}
	}
	try("wait 1h")
	for _, row := range c.State.View().Volumes() {
		if !row.InTrash() && (c.kept[row.Stack()] || row.Adopted || c.oracle.HasLeft(row.NodeName)) {
			try("orch volume rm %s --node %s", row.Id, row.NodeName)
		}
	}
	for _, stack := range slices.Sorted(maps.Keys(c.kept)) {
		for _, id := range c.State.View().BackupSubjects(stack + "/") {
			try("orch backup rm %s --all", id)
		}
		try("orch secret rm %s/password", stack)
	}
	for _, stack := range stacks {
		if c.keptKeys[stack] {
			try("orch secret rm %s/key", stack)
		}
	}
	try("wait 2400h")
	for _, row := range c.State.View().Volumes() {
		if row.InTrash() && row.Trash.Until == nil { // such as a copy that a lost node has come back with
			try("orch volume purge %s", copyOf(row))
		}
	}
	try("wait 2400h")
	for _, encoded := range slices.Sorted(maps.Keys(c.rows)) {
		switch row := c.rows[encoded].(type) {
		case *api.AuditEntry, *api.SecretRotation: // the history of the cluster and of its own secrets
		case *api.Acknowledgement: // of a volume that has outlived its stack; no examination runs here to delete it
		case *api.Bundle:
			c.failf("a bundle is left: %s", row.Hash)
		default:
			if slices.ContainsFunc(stacks, func(stack string) bool { return strings.Contains(encoded, stack) }) {
				c.failf("a row of %T is left: %[1]v", row)
			}
		}
	}
	for _, left := range c.Copies() {
		if left.ID != "" {
			c.failf("a copy is left: %s on %s", left.Name, left.Host)
		}
	}
}
