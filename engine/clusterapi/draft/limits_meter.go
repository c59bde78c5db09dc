package draft

import (
	"slices"
	"strconv"
	"strings"

	"orch/engine/api"
	"orch/engine/security/seal"
	"orch/engine/state"
)

// meter measures the texts of a stack as its tasks would get them, and collects those that are beyond a limit.
type meter struct {
	stack    *api.StackSpec
	nodes    []*api.Node
	growth   map[string]int64  // by placeholder of a secret: how many bytes longer the value is
	least    map[string]string // caches the results of shortest
	excesses []excess
}

// newMeter returns a meter that takes each secret to be as long as its placeholder, unless measureSecrets is called.
func newMeter(v state.View, stack *api.StackSpec) *meter {
	return &meter{stack: stack, nodes: v.Nodes(), growth: map[string]int64{}, least: map[string]string{}}
}

// measureSecrets reads the lengths of the values that the stack's secrets name by their digests.
func (m *meter) measureSecrets(v state.View, key seal.Key, unstored ...*api.SecretValue) error {
	unstoredByName := map[string][]*api.SecretValue{}
	for _, value := range unstored {
		unstoredByName[value.Name] = append(unstoredByName[value.Name], value)
	}
	for _, sec := range m.stack.Secrets {
		ofStack, ofCluster := v.SecretValues(m.stack.Name, sec.Name), v.SecretValues("", sec.Name)
		all := slices.Concat(unstoredByName[sec.Name], ofStack, ofCluster)
		i := slices.IndexFunc(all, func(s *api.SecretValue) bool { return s.Digest == sec.Digest })
		if i < 0 {
			continue
		}
		value, err := key.Open(state.SecretID(all[i].Stack, sec.Name), all[i].Sealed)
		if err != nil {
			return refusal(Internal, err)
		}
		for _, forURL := range []bool{false, true} {
			p := api.SecretPlaceholder(sec.Name, forURL)
			m.growth[p] = int64(len(api.FillSecrets(p, map[string]string{sec.Name: string(value)})) - len(p))
		}
	}
	return nil
}

// filledSize returns the size in bytes of a text with its placeholders filled in, without building a text that may be
// huge. Where tasks differ, it returns the least size, so that nothing is refused that some task could use. svc is nil
// for a text that services share.
func (m *meter) filledSize(svc *api.ServiceSpec, text string) int64 {
	if !strings.Contains(text, "${") {
		return int64(len(text))
	}
	// The values of secrets and labels may be long, so they are only counted, and not put into the text.
	size := m.growthBySecrets(text)
	names := api.TaskNames{Slot: "1", Node: m.shortest(nodeNameLabel), Service: svc.GetName(), Stack: m.stack.Name}
	if svc.GetMode() == api.ModeGlobal {
		names.Slot = names.Node
	}
	names.ID = names.Stack + "/" + names.Service + "." + names.Slot + "#1"
	// Fill calls this for each placeholder of a label.
	names.Label = func(name string) string {
		size += int64(len(m.shortest(name)))
		return ""
	}
	text = api.ResolveUrls(names.Fill(text), func(u api.Url) string {
		// A container gets another service's DNS name, and a process gets a loopback address.
		host := u.Service // NAME.STACK is as long as STACK/NAME
		if svc.GetTask().GetRuntime() == api.RuntimeProcess {
			host = "127.0.0.1"
		}
		if u.Scheme == "host" {
			return host
		}
		return u.Scheme + "://" + host + ":" + strconv.Itoa(u.Port)
	})
	return size + int64(len(text))
}

// growthBySecrets returns how many bytes longer a text gets when the values of its secrets are filled in.
func (m *meter) growthBySecrets(text string) (growth int64) {
	names := slices.Sorted(slices.Values(api.SecretsIn(text)))
	for _, name := range slices.Compact(names) {
		for _, forURL := range []bool{false, true} {
			placeholder := api.SecretPlaceholder(name, forURL)
			growth += int64(strings.Count(text, placeholder)) * m.growth[placeholder]
		}
	}
	return growth
}

// nodeNameLabel stands for a node's name where a label is expected.
const nodeNameLabel = ""

// shortest returns the shortest value that any node has for a label.
func (m *meter) shortest(label string) string {
	least, found := m.least[label]
	if found {
		return least
	}
	for _, n := range m.nodes {
		value, has := n.Labels[label]
		if label == nodeNameLabel {
			value, has = n.Name, true
		}
		if has && (!found || len(value) < len(least)) {
			least, found = value, true
		}
	}
	m.least[label] = least
	return least
}
