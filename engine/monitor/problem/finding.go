package problem

import (
	"slices"
	"strings"
	"time"

	"orch/engine/advice"
	"orch/engine/api"
)

// Finding is a problem. Its texts may hold what tasks or other operators wrote, so callers must escape them.
type Finding struct {
	Code     Code
	Severity Severity // at least as high as each consequence's
	Subject  Subject
	// About names the subject for people, as in "service shop/web".
	About, Problem string
	// Group is an opaque key. Nodes have the same problem if their findings have the same Code and Group, although
	// details may differ, such as the process that holds a port. If it is empty, Problem is the key.
	Group string
	// Summary, if set, introduces the Problem of a failed release: what serves, and what became of the release.
	Summary string
	Fix
	// Consequences has the findings that this one explains, the worst first. They have none of their own.
	Consequences []Finding

	// Planned is set if an operator is probably at work on it, as in a reboot. It then becomes an event after
	// PlannedNotice instead of Notice.
	Planned bool
	// Acknowledgement is set if an operator has acknowledged the problem, and it hasn't changed since.
	Acknowledgement *api.Acknowledgement

	explains     Subject // findings that name this as their cause are folded into it; see fold
	hasNoEvent   bool    // it is only listed: another finding's event tells the same, or it isn't urgent
	cause        Subject // the node or service whose outage explains this finding, if any
	usedBy       Subject // a service that uses the volume; see regroup
	isNews       bool    // it began so long after its cause that the alarm for that can't speak for it
	part         string  // such as a kind of network check, or a disk; each is raised and ended on its own
	failedChecks int     // how many network checks of that kind have failed
	signature    signature

	suspect string // what is broken, as in "the disk of n1", if that may be why any service fails; see blameHosts

	disk string // the resource and the path of a shortage

	firstCrash time.Time // of a service whose only task keeps crashing; otherwise zero

	// These are for withPlannedRestarts.
	isInPlannedOutage bool      // it is Planned because an operator has stopped a node, or moves a volume
	isStarting        bool      // the service only lacks tasks that are starting, and none of them has failed
	lastFailure       time.Time // of failing requests; zero if it is unknown
}

// Title returns the heading under which Problem is shown.
func (f Finding) Title() string { return strings.TrimSuffix(f.About+": "+f.Summary, ": ") }

// Fix is the next step for an operator.
type Fix struct {
	Advice string // with its commands in backticks
	// Steps has the part of Advice that an engine has tried on its state, as data. See package advice.
	Steps []*api.AdviceStep
	// Remedy is what one call of the API can do about the problem, if anything.
	Remedy Remedy
	// See is set if Advice only names a command that shows more about something, so that a link to that can replace it.
	// Commands that run a check, like `orch network check`, don't count.
	See Subject
}

// Subject identifies a part of a cluster. The zero value is none.
type Subject struct {
	Kind Kind
	ID   string
	// Stack is the stack of a service, a volume, a volume's backup or an image, or the stack itself.
	Stack string
}

// Kind is the type of a Subject.
type Kind string

// The kinds of subjects, with their IDs.
const (
	KindCluster Kind = "cluster" // empty
	KindNode    Kind = "node"    // its name; also for its engine
	KindStack   Kind = "stack"   // its name
	KindService Kind = "service" // stack/name
	KindVolume  Kind = "volume"  // stack/name
	KindBackup  Kind = "backup"  // the volume's ID, or api.ClusterSubject
	KindImage   Kind = "image"   // sha256:...
	KindRoute   Kind = "route"   // its hostname
	KindWebhook Kind = "webhook" // its name
)

// Remedy is a call of the API that needs nothing but a finding's Subject. The zero value is none. A remedy is offered
// to everyone; the cluster checks whether the operator may make the call.
type Remedy string

// The remedies, with their calls.
const (
	RemedyRunBackup       Remedy = "run-backup"       // RunBackup{Subject: ID, Kind: api.RunBackup}
	RemedyVerifyBackup    Remedy = "verify-backup"    // RunBackup{Subject: ID, Kind: api.RunVerify}
	RemedyRecoverVolume   Remedy = "recover-volume"   // RestoreVolume{Volume: ID, Recover: true}; it may lose data
	RemedyCancelOperation Remedy = "cancel-operation" // CancelVolumeOperation{Volume: ID}
	RemedyRetryRoute      Remedy = "retry-route"      // RetryRoute{Host: ID}
	RemedyRollBackStack   Remedy = "roll-back-stack"  // RollbackStack{Stack: ID}
	RemedyRebalance       Remedy = "rebalance"        // Rebalance{Stack: Stack}; for admins
	RemedyActivateNode    Remedy = "activate-node"    // UpdateNode{Node: ID, Availability: api.NodeActive}; for admins
	RemedyTestWebhook     Remedy = "test-webhook"     // TestWebhook{Name: ID}; for admins
)

// subject returns the subject with that ID, which must not be an image's.
func subject(kind Kind, id string) Subject {
	s := Subject{Kind: kind, ID: id}
	if stack, _, hasStack := strings.Cut(id, "/"); hasStack || kind == KindStack {
		s.Stack = stack
	}
	return s
}

// finding returns a warning about the subject.
func (s Subject) finding(code Code, problem, advice string) Finding {
	about := strings.TrimSpace(string(s.Kind) + " " + s.ID)
	return Finding{Code: code, Subject: s, About: about, Problem: problem, Fix: Fix{Advice: advice}}
}

func (f Finding) critical() Finding {
	f.Severity = Critical
	return f
}

func (f Finding) criticalIf(isCritical bool) Finding {
	if isCritical {
		f.Severity = Critical
	}
	return f
}

func (f Finding) planned() Finding {
	f.Planned = true
	return f
}

func (f Finding) plannedIf(isPlanned bool) Finding {
	f.Planned = isPlanned
	return f
}

func (f Finding) asCause() Finding { return f.asCauseFor(f.Subject) }

func (f Finding) asCauseFor(cause Subject) Finding {
	f.explains = cause
	return f
}

func (f Finding) causedBy(cause Subject) Finding {
	f.cause = cause
	return f
}

// called sets how the subject is named for people.
func (f Finding) called(about string) Finding {
	f.About = about
	return f
}

func (f Finding) withRemedy(r Remedy) Finding {
	f.Remedy = r
	return f
}

// withSteps appends steps to the advice.
func (f Finding) withSteps(steps ...*api.AdviceStep) Finding {
	if f.Advice != "" && len(steps) > 0 {
		f.Advice += "; "
	}
	f.Advice += advice.Text(steps...)
	f.Steps = slices.Concat(f.Steps, steps)
	return f
}

func (f Finding) withLink(to Subject) Finding {
	f.See = to
	return f
}

// withEngineAdvice sets the remedy or the link that the status of a volume or a backup recommends.
func (f Finding) withEngineAdvice(status advised) Finding {
	switch adviceCode(status, f.Subject) {
	case api.AdviceRunBackup:
		return f.withRemedy(RemedyRunBackup)
	case api.AdviceVerifyBackup:
		return f.withRemedy(RemedyVerifyBackup)
	case api.AdviceRecoverVolume:
		// A recovery is only advised if the volume's data is lost or out of reach.
		return f.withRemedy(RemedyRecoverVolume).critical()
	case api.AdviceInspectTasks:
		return f.withLink(subject(KindStack, f.Subject.Stack))
	case api.AdviceInspectVolume:
		return f.withLink(subject(KindVolume, f.Subject.ID))
	default:
		return f
	}
}

// withDetail appends a detail to the problem. Nodes count as having the same problem even if their details differ.
func (f Finding) withDetail(detail string) Finding {
	f.Group = f.Problem
	f.Problem += ": " + detail
	return f
}

// groupedByCode makes all nodes with the finding's code count as having the same problem.
func (f Finding) groupedByCode() Finding {
	f.Group = string(f.Code)
	return f
}
