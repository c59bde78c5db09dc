package state

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// An allowance says what an operator who is limited to stacks may use, and how much. It belongs to a holder:
// the operator itself, or the role of the login or the trust rule for CI through which it has logged in.
//
// For example, the operator alice has the holder "alice". Everyone who logs in through the group dev shares the holder
// "group:dev", which is stored in Operator.Holder.

// RecordsGrants is the command set since which operators who are limited to stacks have allowances.
const RecordsGrants = 11

// RecordsRegistries is the command set since which registries need grants.
const RecordsRegistries = 12

// The prefixes of holders. An operator's name usually needs none.
const (
	GroupHolder = "group:" // followed by the pattern of a role of the login
	TrustHolder = "trust:" // followed by the name of a rule for CI systems
	// operatorHolder is followed by the name of an operator that starts with one of these prefixes.
	operatorHolder = "operator:"
)

// Holder returns the holder of the allowance that applies to an operator, or "" if it isn't limited to stacks.
func Holder(o *api.Operator) string {
	if len(o.GetStacks()) == 0 {
		return ""
	}
	return cmp.Or(o.Holder, ownHolder(o.Name))
}

// ownHolder returns the holder of an operator's own allowance. A name that looks like another holder, such as
// "group:dev", gets a prefix, so that the operator doesn't get that holder's allowance.
func ownHolder(name string) string {
	for _, prefix := range []string{GroupHolder, TrustHolder, operatorHolder} {
		if strings.HasPrefix(name, prefix) {
			return operatorHolder + name
		}
	}
	return name
}

// Holders returns the holders that are limited to stacks, sorted.
func (v View) Holders() (all []string) {
	for _, o := range v.Operators() {
		if o.Holder == "" && v.inferredRoleHolder(o) == "" { // otherwise its role or rule is the holder
			all = append(all, ownHolder(o.Name))
		}
	}
	for _, r := range v.Cluster().GetLogin().GetRoles() {
		all = append(all, GroupHolder+r.GetGroup())
	}
	for _, r := range v.CiRules() {
		all = append(all, CiHolder(r.Name))
	}
	all = slices.DeleteFunc(all, v.lacksStackLimit)
	slices.Sort(all)
	return slices.Compact(all)
}

// lacksStackLimit reports whether a holder is gone or isn't limited to stacks, so that it can have no allowance.
func (v View) lacksStackLimit(holder string) bool {
	patterns, _ := v.HolderStacks(holder)
	return len(patterns) == 0
}

// Allowance returns the grants and limits of a holder, or nil if it has none.
func (v View) Allowance(holder string) *api.Allowance {
	return get[*api.Allowance](v, allowanceTable, holder)
}

// Allowances returns all allowances, sorted by holder.
func (v View) Allowances() []*api.Allowance { return list[*api.Allowance](v, allowanceTable, "") }

// HolderStacks returns the patterns of the stacks that a holder is limited to, and whether there is such a holder.
func (v View) HolderStacks(holder string) (patterns []string, exists bool) {
	if group, is := strings.CutPrefix(holder, GroupHolder); is {
		roles := v.Cluster().GetLogin().GetRoles()
		if i := slices.IndexFunc(roles, func(r *api.LoginRole) bool { return r.GetGroup() == group }); i >= 0 {
			return roles[i].GetStacks(), true
		}
		return nil, false
	}
	if name, is := strings.CutPrefix(holder, TrustHolder); is {
		return v.CiRule(name).GetStacks(), v.CiRule(name) != nil
	}
	o := v.Operator(strings.TrimPrefix(holder, operatorHolder))
	// The last test rejects "operator:alice", so that each operator has only one spelling.
	if o != nil && o.Holder == "" && ownHolder(o.Name) == holder {
		return o.Stacks, true
	}
	return nil, false
}

// putAllowances stores or removes allowances by compare-and-set.
func (w *writer) putAllowances(m *api.PutAllowances) error {
	if w.Cluster() == nil {
		return refuse(NotFound, "there is no cluster yet")
	}
	if w.repeatsUpgrade(m) {
		return refuse(Stale, "the grants of the upgrade have been recorded already")
	}
	for _, a := range m.GetAllowances() {
		old := w.Allowance(a.GetHolder())
		switch {
		case w.lacksStackLimit(a.GetHolder()):
			return refuse(NotFound, "there is no %q that is limited to stacks", a.GetHolder())
		case old.GetEpoch() != a.Epoch:
			return refuse(Stale, "the allowance of %q has changed meanwhile: try again", a.Holder)
		case proto.Equal(a, &api.Allowance{Holder: a.Holder, Epoch: a.Epoch}): // it has neither grants nor limits
			w.dropAllowance(a.Holder)
		default:
			a = proto.CloneOf(a)
			a.Epoch = w.index
			w.put(allowanceTable, a)
		}
	}
	w.recordUpgrade(m)
	return nil
}

func (w *writer) dropAllowance(holder string) {
	if a := w.Allowance(holder); a != nil {
		w.delete(allowanceTable, a)
	}
}

// pruneAllowance removes the allowance of a holder that is gone or no longer limited to stacks, so that it doesn't pass
// to a later one of the same name.
func (w *writer) pruneAllowance(holder string) {
	if w.lacksStackLimit(holder) {
		w.dropAllowance(holder)
	}
}
