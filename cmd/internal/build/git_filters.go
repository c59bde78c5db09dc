package build

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// lfsFilters are the commands that `git lfs install --local` configures.
var lfsFilters = []string{"git-lfs clean -- %f", "git-lfs filter-process", "git-lfs filter-process --skip"}

// withoutOwnFilters returns the options that keep `git status` from running the programs that a repository's own
// configuration names. The user's and the system's filters still apply, and so does Git LFS.
func withoutOwnFilters(ctx context.Context, root string) (options []string, err error) {
	config, err := git(ctx, root, "config", "--list", "--show-scope", "-z")
	if err != nil {
		return nil, err
	}
	trusted := map[string]string{} // git lists these before the repository's
	// Each setting is printed as "SCOPE\0KEY\nVALUE\0".
	for rest := strings.Split(config, "\x00"); len(rest) >= 2; rest = rest[2:] {
		key, value, _ := strings.Cut(rest[1], "\n")
		section := key[:strings.LastIndex(key, ".")+1]
		isCommand := strings.HasSuffix(key, ".clean") || strings.HasSuffix(key, ".process")
		isExtension := strings.HasPrefix(strings.ToLower(section), "lfs.extension.")
		isFilter := strings.HasPrefix(section, "filter.")
		namesProgram := isCommand && (isFilter || isExtension)
		if !namesProgram {
			continue
		}
		switch scope := rest[0]; {
		case scope != "local" && scope != "worktree":
			trusted[key] = value
		case isExtension, strings.Contains(key, "="): // -c can't turn these off
			return nil, fmt.Errorf("git would run the program in the repository's setting %q; "+
				"if you trust it, move it to your global Git configuration", key)
		case !slices.Contains(lfsFilters, value):
			// The user's or the system's command takes its place. Without one, the filter is turned off, and git would
			// fail if it were still required.
			options = append(options, "-c", key+"="+trusted[key], "-c", section+"required=false")
		}
	}
	return options, nil
}
