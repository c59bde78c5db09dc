// Package web is a cluster's web page: what runs where, why something waits, rollouts as they happen, logs, and the
// changes that its operator may make. It is a client of the cluster like any command, with the operator's rights.
//
// Views turn the state of the cluster into a tree of HTML elements. A browser gets the page once, and then only what
// changes in it (package tree), by server-sent events.
//
// A view's function, such as session.rollout, is called once for each request. It returns a content, which renders one
// frame of the page each time the cluster's state is fetched. The variables that a content captures are therefore the
// cache of one open page. Frames of one page never run concurrently.
//
// There are two kinds of rollback. A rollout that fails turns around and enters api.PhaseRollback. An operator's
// rollback is a rollout of its own, whose new version is the earlier one; if it turns around, it is "undone".
//
// The subject of a backup is a volume or the cluster's state. A copy is a volume's data on one node, and its row is
// the engine's record of it. A node is silent if it has not responded to a request that went to all nodes.
//
// The package has four layers:
//
//   - Serving: server.go and login.go admit operators, each to a session. addresses.go maps URLs to views, page.go and
//     live.go send those as frame.go renders them, and actions.go does what a form asks for. rights.go decides
//     which buttons an operator sees, with the policy that the engine enforces.
//   - Data: watch.go fetches the state that all pages of a session share, and examiner.go runs the doctor for them.
//     A view keeps what else it needs in the types of cache.go.
//   - The design system: parts.go, button.go, tile.go and paging.go, with templates/parts.html and static/ui.css.
//     tone.go and states.go decide the color of a state, words.go how texts, sizes and times read, and links.go what
//     gets a link.
//   - Views: each has a file that is named after it, such as rollout.go. Its parts and actions are in files with that
//     prefix, its own templates in templates/, and its styles in a section of static/ui.css.
//
// Text from the cluster is never HTML: templates pass it through `line`, or `prose` if it may quote commands.
package web
