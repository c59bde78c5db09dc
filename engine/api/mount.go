package api

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"orch/internal/lazyregexp"
)

var tmpfsFlag = lazyregexp.New(`^(ro|(no)?(exec|suid|dev)|(no|nodir|rel|strict)atime|size=[1-9][0-9]{0,2}%|` +
	`nr_inodes=[0-9]{1,10}[kKmMgG]?)$`)

// TmpfsFlags lists the values of Mount.flags, for people.
const TmpfsFlags = "ro, exec, noexec, suid, nosuid, dev, nodev, noatime, nodiratime, relatime, strictatime, " +
	"size=NUMBER% and nr_inodes=NUMBER"

// IsTmpfsFlag reports whether Mount.flags may have an option.
func IsTmpfsFlag(option string) bool { return tmpfsFlag.MatchString(option) }

// IsBindVolume reports whether a volume's driver and options make it a folder of the host, which is its option device.
func IsBindVolume(driver string, options map[string]string) bool {
	o := strings.Split(options["o"], ",")
	return cmp.Or(driver, "local") == "local" && (slices.Contains(o, "bind") || slices.Contains(o, "rbind"))
}

// OptionsHash identifies the driver and the options of a Docker volume. Options may contain passwords.
func OptionsHash(driver string, options map[string]string) string {
	h := sha256.New()
	fmt.Fprintf(h, "%q", strings.TrimSuffix(cmp.Or(driver, "local"), ":latest")) // Docker adds that tag to a plugin
	for _, key := range slices.Sorted(maps.Keys(options)) {
		value := options[key]
		if key == "device" && IsBindVolume(driver, options) {
			value = path.Join("/", value) // the daemon works in the root folder
		}
		fmt.Fprintf(h, "%q%q", key, value)
	}
	return fmt.Sprintf("%x", h.Sum(nil)[:8])
}
