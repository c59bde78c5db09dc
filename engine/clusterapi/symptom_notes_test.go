package clusterapi_test

import (
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

func TestFailingRequestsAreOnlyNotedOnTasksOfTheirVersion(t *testing.T) {
	d := awaitDesk{desk: newDesk(t)}
	d.deployWeb("web:1")
	d.scaleWeb(3)
	d.finish()
	web := proto.CloneOf(d.View().Service("s/web").Spec)
	web.Task.Image = "web:2"
	d.must(stackOf("s", web))
	require.NoError(t, d.world.Advance(time.Second))
	failing := d.View().Service("s/web").Version
	node := d.View().Nodes()[0]
	facts := proto.CloneOf(node.Facts)
	facts.Symptoms = []*api.Symptom{{
		Kind: api.SymptomRequestsFailing, Service: "s/web", Version: failing,
		LastFailure: "status 500", LastFailureAt: timestamppb.New(d.world.Now),
	}}
	require.NoError(t, d.world.NodeSet(node.Name, &api.SetNode{Facts: facts}))

	list, err := d.ListTasks(t.Context(), connect.NewRequest(&api.ListTasksRequest{}))
	require.NoError(t, err)
	for _, task := range list.Msg.Tasks {
		require.Equal(t, task.Version == failing, strings.Contains(task.String(), "status 500"), task.Id)
	}
}

func TestOneFailingReplicaIsTheOnlyOneWithANote(t *testing.T) {
	d := awaitDesk{desk: newDesk(t)}
	d.deployWeb("web:1")
	d.scaleWeb(3)
	d.finish()
	require.NoError(t, d.world.Advance(time.Second))
	bad := d.View().TasksOf("s/web")[1]
	node := d.View().Node(bad.NodeId)
	facts := proto.CloneOf(node.Facts)
	facts.Symptoms = []*api.Symptom{{
		Kind: api.SymptomRequestsFailing, Service: "s/web", Version: bad.Version, Task: bad.Id,
		LastFailure: "status 500", LastFailureAt: timestamppb.New(d.world.Now),
	}}
	require.NoError(t, d.world.NodeSet(node.Name, &api.SetNode{Facts: facts}))

	list, err := d.ListTasks(t.Context(), connect.NewRequest(&api.ListTasksRequest{}))
	require.NoError(t, err)
	for _, task := range list.Msg.Tasks {
		require.Equal(t, task.Id == bad.Id, strings.Contains(task.String(), "status 500"), task.Id)
	}
}
