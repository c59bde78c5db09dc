package scale

import (
	"context"
	"encoding/json"
	"fmt"
	"math"

	"orch/engine/api"
	"orch/playbooks/eval"
)

// stackName is that of the stack of a shape.
const stackName = "scale"

// shape is how tasks are spread over services and networks. Without networks, they are processes without ports, so the
// endpoint table is empty. With networks, they are containers, and the first service publishes its port on all nodes.
type shape struct{ Nodes, Services, Replicas, Networks int }

func (s shape) String() string {
	if s.Networks > 0 {
		return fmt.Sprintf("%d x %d, %d networks", s.Services, s.Replicas, s.Networks)
	}
	return fmt.Sprintf("%d x %d", s.Services, s.Replicas)
}

func (s shape) tasks() int { return s.Services * s.Replicas }

// shapes returns the shapes of n tasks on nodes, by name. Two are smaller, to show how the cost of a task grows.
func shapes(nodes, n int) map[string]shape {
	root, networked := int(math.Sqrt(float64(n))), min(n, 100_000) // the default pool has about 1,000 subnets
	fewer := min(nodes, 1000)
	return map[string]shape{
		"one": {nodes, 1, n, 0}, "square": {nodes, root, n / root, 0}, "many": {nodes, n / 10, 10, 0},
		"networks": {nodes, networked / 10, 10, networked / 100},
		"tenth":    {fewer, 1, n / 10, 0}, "hundredth": {fewer, 1, n / 100, 0},
	}
}

// request returns the request that deploys the shape.
func (s shape) request() *api.ApplyRequest {
	params, _ := json.Marshal(s) // numbers can't fail
	return &api.ApplyRequest{Bundle: &api.Bundle{Root: "scale.star", Hash: stackName}, ParamsJson: string(params)}
}

// evaluator implements clusterapi.Evaluator for playbooks, and for shapes, whose evaluation isn't to be measured.
type evaluator struct{}

func (evaluator) Evaluate(ctx context.Context, b *api.Bundle, params string) (*api.StackSpec, []string, error) {
	if b.Hash != stackName {
		return eval.Sandbox{}.Evaluate(ctx, b, params)
	}
	var s shape
	if err := json.Unmarshal([]byte(params), &s); err != nil {
		return nil, nil, err
	}
	st := &api.StackSpec{Name: stackName}
	for i := range s.Networks {
		st.Networks = append(st.Networks, &api.NetworkSpec{Name: fmt.Sprint("net", i)})
	}
	for i := range s.Services {
		svc := &api.ServiceSpec{
			Name: fmt.Sprint("web", i), Mode: api.ModeReplicated, Replicas: int32(s.Replicas),
			Task: &api.TaskSpec{Runtime: api.RuntimeProcess, Command: []string{"true"}},
		}
		if s.Networks > 0 {
			svc.Task.Runtime, svc.Task.Image = api.RuntimeDocker, "web:1"
			svc.Task.Networks = []string{st.Networks[i%s.Networks].Name}
			svc.Ports = []*api.PortSpec{{Target: 80, Protocol: api.ProtocolHTTP}}
			if i == 0 {
				svc.Ports[0].Publish = 8080
			}
		}
		st.Services = append(st.Services, svc)
	}
	return st, nil, nil
}
