package docker

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/mount"

	"orch/agent/task"
	"orch/engine/api"
)

func addMounts(q *request, t *task.Task, volumes map[string]string) error {
	for _, m := range t.Spec.Mounts {
		out := mount.Mount{Type: mount.Type(m.Type), Source: m.Source, Target: m.Target, ReadOnly: m.ReadOnly}
		switch m.Type {
		case api.MountVolume:
			name, ok := volumes[m.Source]
			if !ok {
				return fmt.Errorf("mount at %q names volume %q, which the task doesn't have", m.Target, m.Source)
			}
			out.Source, out.VolumeOptions = name, existingOnly()
			// A volume that is declared with files gets those, and not what the image has at the target.
			out.VolumeOptions.NoCopy = slices.ContainsFunc(t.Volumes, func(v *api.VolumeSpec) bool {
				return v.Name == m.Source && len(v.Files) > 0
			})
		case api.MountTmpfs:
			if len(m.Flags) > 0 || m.Uid != 0 || m.Gid != 0 {
				addTmpfs(q, m)
				continue
			}
			out.Source = ""
			out.TmpfsOptions = &mount.TmpfsOptions{SizeBytes: m.Size, Mode: os.FileMode(m.Mode)}
		case api.MountBind:
			// Every version of Docker creates the source of a bind in the older syntax, which can't express a colon.
			if m.Create && !strings.Contains(m.Source+m.Target, ":") {
				q.host.Binds = append(q.host.Binds, formatBind(m))
				continue
			}
			if m.Create {
				out.BindOptions = &mount.BindOptions{CreateMountpoint: true} // since API 1.42
			}
		default:
			return fmt.Errorf("mount at %q is of unknown type %q", m.Target, m.Type)
		}
		q.host.Mounts = append(q.host.Mounts, out)
	}
	return nil
}

// formatBind returns a bind mount in Docker's older syntax.
func formatBind(m *api.Mount) string {
	if m.ReadOnly {
		return m.Source + ":" + m.Target + ":ro"
	}
	return m.Source + ":" + m.Target + ":rw"
}

// addTmpfs mounts a tmpfs in Docker's older syntax, which has all options in every version.
func addTmpfs(q *request, m *api.Mount) {
	options := append(slices.Clone(m.Flags), fmt.Sprintf("uid=%d,gid=%d", m.Uid, m.Gid))
	if m.Size > 0 {
		options = append(options, fmt.Sprintf("size=%d", m.Size))
	}
	if m.Mode != 0 {
		options = append(options, fmt.Sprintf("mode=%o", m.Mode))
	}
	if q.host.Tmpfs == nil {
		q.host.Tmpfs = map[string]string{}
	}
	q.host.Tmpfs[m.Target] = strings.Join(options, ",")
}
