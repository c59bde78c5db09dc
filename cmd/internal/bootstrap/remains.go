package bootstrap

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"orch/internal/shellwords"
)

// ownership says what in a host's Docker belongs to the node that is reset. Other clusters, such as those of
// `orch run`, may use the same Docker. A reset that leaves something saves this beside the data folder, so that a later
// one can still delete it.
type ownership struct {
	Clusters []string       `json:"clusters"` // ids
	Images   []fetchedImage `json:"images"`
}

// fetchedImage is an entry of the agent's ledger, which lists the images that it has put into Docker: see
// agent/image/clean.
type fetchedImage struct {
	ID    string   `json:"id"` // empty: it is a stored image, whose name never moves to another
	Names []string `json:"names"`
}

func (o *Options) ownershipFile() string { return o.DataDir + ".kept" }

// remnant is something that orch has put into Docker.
type remnant struct {
	kind  string // container | network | volume | image, or pluginVolume
	name  string
	isOwn bool
}

// pluginVolume is the kind of a volume that is never deleted: its driver may delete the data for all hosts.
const pluginVolume = "plugin volume"

// removal returns the command that deletes remnants of a kind.
func removal(kind string, names ...string) string {
	command := "docker " + kind + " rm"
	if kind == "container" {
		command += " --force --volumes"
	}
	for _, name := range names {
		command += " " + shellwords.Quote(name)
	}
	return command
}

// parse returns the remnants in the output of remainsScript, in an order in which they can be deleted. A line is "KIND
// NAME CLUSTER", "volume NAME CLUSTER DRIVER" or "image NAME ID".
func (o ownership) parse(listing string) (all []remnant) {
	for line := range strings.Lines(listing) {
		words := strings.Fields(line)
		if len(words) < 3 {
			continue
		}
		name := words[1]
		id := words[2] // of the image, or of the cluster that owns anything else
		// A pulled tag that has moved to another image since, as by the user's own `docker pull`, isn't orch's.
		isFetched := func(i fetchedImage) bool {
			return slices.Contains(i.Names, name) && (i.ID == "" || i.ID == id)
		}
		r := remnant{kind: words[0], name: name, isOwn: slices.Contains(o.Clusters, id)}
		if r.kind == "image" {
			r.isOwn = slices.ContainsFunc(o.Images, isFetched)
		}
		if driver := words[len(words)-1]; r.kind == "volume" && driver != "local" {
			r.kind = pluginVolume
			r.isOwn = false
		}
		if !slices.Contains(all, r) {
			all = append(all, r)
		}
	}
	return all
}

// readOwnership returns what belongs to the host's node, and to the nodes of earlier resets.
func (h *hostRun) readOwnership(ctx context.Context) (o ownership, err error) {
	var ledger []fetchedImage
	if err := h.readRecord(ctx, h.ownershipFile(), &o); err != nil {
		return o, err
	}
	if err := h.readRecord(ctx, h.DataDir+"/images.json", &ledger); err != nil {
		return o, err
	}
	current := h.Facts.clusterID()
	for _, id := range []string{current, h.Facts.Rehearsed} {
		if id != "" {
			o.Clusters = append(o.Clusters, id)
		}
	}
	o.Images = append(o.Images, ledger...)
	return o, nil
}

// readRecord decodes a JSON file on the host. One that is missing or damaged doesn't prevent the reset.
func (h *hostRun) readRecord(ctx context.Context, path string, to any) error {
	text, err := h.shell.Output(ctx, `[ ! -e "$1" ] || cat "$1"`, nil, path)
	if err != nil || text == "" {
		return err
	}
	if err := json.Unmarshal([]byte(text), to); err != nil {
		h.warn(OpRemove, "%s is damaged, so what it lists is not deleted: %v", path, err)
	}
	return nil
}

// saveOwnership replaces the host's file, or removes it if nothing is owned.
func (h *hostRun) saveOwnership(ctx context.Context, o ownership) error {
	text, _ := json.Marshal(o) // strings can always be encoded
	script := `cat >"$1.new" && mv "$1.new" "$1"`
	if len(o.Clusters)+len(o.Images) == 0 {
		script = `cat >/dev/null && rm -f "$1"`
	}
	_, err := h.shell.Output(ctx, script, strings.NewReader(string(text)), h.ownershipFile())
	return err
}

func (h *hostRun) listRemains(ctx context.Context, o ownership) ([]remnant, error) {
	if h.Facts.Docker == "" && h.Facts.DockerInstalled != dockerEngine {
		return nil, nil // the host has no Docker; one that is only stopped causes an error below
	}
	var pulled []string
	for _, i := range o.Images {
		if i.ID != "" {
			pulled = append(pulled, i.Names...)
		}
	}
	listing, err := h.shell.Output(ctx, remainsScript, nil, pulled...)
	if err != nil {
		return nil, fmt.Errorf("cannot list orch's volumes and images in Docker: %w", err)
	}
	return o.parse(listing), nil
}

// deleteRemains deletes the node's own remnants. Docker refuses those that other containers use.
func (h *hostRun) deleteRemains(ctx context.Context, o ownership) error {
	all, err := h.listRemains(ctx, o)
	if err != nil {
		return err
	}
	failed := map[remnant]error{}
	for _, r := range all {
		if r.isOwn {
			_, failed[r] = h.shell.Output(ctx, "timeout 600 "+removal(r.kind, r.name), nil)
		}
	}
	// A failure only counts if the remnant is still there: an image may have gone with another of its names.
	all, err = h.listRemains(ctx, o)
	for _, r := range all {
		if r.kind == "image" && failed[r] != nil { // others may share it
			h.warn(OpDelete, "%v", failed[r])
		} else {
			err = errors.Join(err, failed[r])
		}
	}
	return err
}

// reportRemains warns of what stays in Docker, and says how to delete it.
func (h *hostRun) reportRemains(all []remnant) {
	for _, r := range all {
		if r.kind == pluginVolume {
			h.warn(OpRemove, "volume %s stays, because a plugin stores it and other hosts may share it; "+
				"if none does, run there: %s", r.name, removal("volume", r.name))
		}
	}
	for _, kind := range []string{"container", "network", "volume", "image"} {
		var own, others []string
		for _, r := range all {
			if r.kind != kind {
				continue
			}
			if r.isOwn {
				own = append(own, r.name)
			} else {
				others = append(others, r.name)
			}
		}
		if len(own) > 0 {
			h.reportOwnRemains(kind, strings.Join(own, ", "))
		}
		if len(others) > 0 {
			h.warn(OpRemove, "%ss of another or an earlier cluster stay in Docker; to delete them, run there: %s",
				kind, removal(kind, others...))
		}
	}
}

func (h *hostRun) reportOwnRemains(kind, names string) {
	switch {
	case h.DryRun && h.DeleteData:
		h.warn(OpDelete, "these %ss would be deleted: %s", kind, names)
	case h.DryRun && (kind == "container" || kind == "network"):
		return // a real run removes them when the node leaves
	case h.DeleteData:
		h.warn(OpRemove, "these %ss stay in Docker: %s", kind, names)
	default:
		flags := "--reset --delete-data"
		if h.DataDir != defaultDataDir { // the record of what stays is beside that folder
			flags += " " + h.Facts.flagsFor(h.DataDir)
		}
		h.warn(OpRemove, "these %ss stay in Docker: %s; `%s` deletes them", kind, names, flags)
	}
}
