package problem

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/security/access"
	"orch/engine/state"
)

// An acknowledgement covers one problem, with the signature that it had at the time. Each consequence has an
// acknowledgement of its own or none, so one that is new or worse counts even if its cause doesn't.

// acknowledgementID returns the id of the row that acknowledges a finding.
func (f Finding) acknowledgementID() string {
	if f.Subject.Kind == KindImage {
		return f.id() + "@" + f.Subject.Stack // two teams may have built the same image
	}
	return f.id()
}

// problemID returns the id of the api.Problem that an acknowledgement is about.
func problemID(a *api.Acknowledgement) string { return strings.TrimSuffix(a.Id, "@"+a.Stack) }

// markAcknowledged gives each finding its signature, and its acknowledgement if that still covers it. The findings
// must not be folded yet, because that changes the severity of causes.
func (ev *Evidence) markAcknowledged(all []Finding) {
	problems := map[string][]Finding{}
	for _, f := range all {
		id := f.acknowledgementID()
		problems[id] = append(problems[id], f)
	}
	stored := map[string]*api.Acknowledgement{}
	for _, a := range ev.Acknowledgements {
		stored[a.Id] = a
	}
	for i := range all {
		f := &all[i]
		id := f.acknowledgementID()
		f.signature = ev.signatureOf(problems[id])
		if a := stored[id]; a != nil && f.signature.isCoveredBy(a) {
			f.Acknowledgement = a
		}
	}
}

// Unfold returns the findings, each followed by its consequences.
func Unfold(found []Finding) (all []Finding) {
	for _, f := range found {
		all = append(all, f)
		all = append(all, f.Consequences...)
	}
	return all
}

// Acknowledge returns the rows that acknowledge a problem and its consequences in the same stack, without who, why and
// when. It returns none if there is no such problem. The remaining consequences are for their own teams to acknowledge.
func Acknowledge(found []Finding, code Code, subjectID string) (rows []*api.Acknowledgement, remaining []Finding) {
	isAdded := map[string]bool{}
	add := func(f Finding, cause string) {
		id := f.acknowledgementID()
		if isAdded[id] {
			return
		}
		isAdded[id] = true
		rows = append(rows, &api.Acknowledgement{
			Id: id, Code: string(f.Code), SubjectKind: string(f.Subject.Kind), Subject: f.Subject.ID,
			Stack: f.Subject.Stack, Level: f.signature.severity.String(), Marks: f.signature.marks,
			Extent: f.signature.extent, Cause: cause,
		})
	}
	for _, f := range unfoldAsShown(found) {
		if f.Subject.ID != subjectID || rowCode(f.Code) != rowCode(code) {
			continue
		}
		add(f, "")
		for _, c := range f.Consequences {
			if c.Acknowledgement != nil && c.Acknowledgement.Cause == "" {
				continue // somebody has given it a reason and a time of its own
			}
			if c.Subject.Stack == f.Subject.Stack {
				add(c, f.acknowledgementID())
			} else if c.Acknowledgement == nil {
				remaining = append(remaining, c)
			}
		}
	}
	return rows, regroup(remaining)
}

// Withdraw returns the stored rows that acknowledge a problem, followed by those that were made with them.
func Withdraw(stored []*api.Acknowledgement, code Code, subjectID string) (rows []*api.Acknowledgement) {
	isWithdrawn := map[string]bool{}
	for _, a := range stored {
		if a.Subject == subjectID && rowCode(Code(a.Code)) == rowCode(code) {
			rows = append(rows, a)
			isWithdrawn[a.Id] = true
		}
	}
	for _, a := range stored {
		if isWithdrawn[a.Cause] {
			rows = append(rows, a)
		}
	}
	return rows
}

// SplitAcknowledged separates the findings that count from those that are acknowledged. The consequences that count
// are taken out of a cause that doesn't, and regrouped.
func SplitAcknowledged(found []Finding) (counting, acknowledged []Finding) {
	for _, f := range found {
		if f.Acknowledgement == nil {
			counting = append(counting, f)
			continue
		}
		open, covered := SplitAcknowledged(f.Consequences)
		f.Consequences = covered
		counting = append(counting, regroup(open)...)
		acknowledged = append(acknowledged, f)
	}
	return counting, acknowledged
}

// needsNoAlarm reports whether a finding is acknowledged with all its consequences, for which its alarm would also
// speak.
func (f Finding) needsNoAlarm() bool {
	counts := func(f Finding) bool { return f.Acknowledgement == nil }
	return !counts(f) && !slices.ContainsFunc(f.Consequences, counts)
}

// MayAcknowledge reports whether the cluster would let a reader acknowledge a finding, or withdraw that.
func MayAcknowledge(reader *api.InfoResponse, f Finding) bool {
	if reader.GetLeader() == "" || reader.GetCluster().GetVersion() < state.KeepsAcknowledgements {
		return false
	}
	if f.Code == CodeNetworkUnchecked {
		return false // it is a failure of the reader's own request, which the leader doesn't know of
	}
	return access.AllowsAcknowledging(reader.Role, reader.Stacks, f.Subject.Stack)
}

// HasExpired reports whether the time of an acknowledgement is over.
func HasExpired(a *api.Acknowledgement, now time.Time) bool {
	return a.ExpiresAt != nil && !now.Before(a.ExpiresAt.AsTime())
}

// Until says how long an acknowledgement lasts.
func Until(a *api.Acknowledgement) string {
	if a.ExpiresAt == nil {
		return "until it changes"
	}
	return "until " + a.ExpiresAt.AsTime().Format("2006-01-02 15:04 MST") + " or until it changes"
}

// DescribeAcknowledgement says who has acknowledged a problem, until when and why. Callers must escape it.
func DescribeAcknowledgement(a *api.Acknowledgement) string {
	return fmt.Sprintf("Acknowledged by %s %s: %s", a.By, Until(a), a.Comment)
}
