package worker

import (
	"net"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/agent/task"
	"orch/engine/api"
)

// urls returns what the url placeholders of a task stand for. Containers reach services by name, those of other
// stacks by NAME.STACK; processes reach them, on whatever node and runtime, by a port of their own node.
func (w *Worker) urls(t *task.Task) func(api.Url) string {
	return func(u api.Url) string {
		host := u.Service
		port := itoa(u.Port)
		id := t.Stack + "/" + u.Service
		if stack, name, other := strings.Cut(u.Service, "/"); other {
			host, id = name+"."+stack, u.Service
		}
		if t.Spec.Runtime == api.RuntimeProcess {
			host = "127.0.0.1"
			if address, ok := w.ServiceAddress(id, uint32(u.Port)); ok {
				host, port, _ = net.SplitHostPort(address)
			}
		}
		if u.Scheme == "host" {
			return host
		}
		return u.Scheme + "://" + net.JoinHostPort(host, port)
	}
}

// resolve replaces the url placeholders of a task.
func (w *Worker) resolve(t *task.Task) {
	url := w.urls(t)
	for k, v := range t.Spec.Env {
		t.Spec.Env[k] = api.ResolveUrls(v, url)
	}
	for i, v := range t.Spec.Command {
		t.Spec.Command[i] = api.ResolveUrls(v, url)
	}
	for i, v := range t.Spec.Entrypoint {
		t.Spec.Entrypoint[i] = api.ResolveUrls(v, url)
	}
	t.Files = resolveFiles(t.Files, url)
}

// resolveFiles returns files without url placeholders.
func resolveFiles(all []*api.TaskFile, url func(api.Url) string) []*api.TaskFile {
	files := make([]*api.TaskFile, len(all))
	for i, f := range all {
		files[i] = f
		if !f.Secret {
			files[i] = proto.CloneOf(f)
			files[i].Content = []byte(api.ResolveUrls(string(f.Content), url))
		}
	}
	return files
}
