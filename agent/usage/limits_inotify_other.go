//go:build !linux

package usage

// tryInotify finds nothing, as only Linux has inotify.
func tryInotify(string) string { return "" }
