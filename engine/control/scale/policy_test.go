package scale_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/control/scale"
)

type policy func(rollout.Question) (*api.Op, error)

func (p policy) Next(q rollout.Question) (*api.Op, error) { return p(q) }

// sumOf returns a policy that adds up the values of probes.
func sumOf(probes ...*api.Probe) policy {
	return func(q rollout.Question) (*api.Op, error) {
		if done := len(q.Journal) - 1; done < len(probes) {
			return &api.Op{Kind: api.OpCheck, Probe: probes[done]}, nil
		}
		op := &api.Op{Kind: api.OpSucceed, Reason: "the sum"}
		for _, check := range q.Journal[1:] {
			op.Count += int32(check.Samples[0].GetValue())
		}
		return op, nil
	}
}

func returns(op *api.Op, err error) policy {
	return func(rollout.Question) (*api.Op, error) { return op, err }
}

func TestAsk(t *testing.T) {
	jobs := func(db string) *api.Probe { return &api.Probe{Type: api.ProbeInflux, Query: "jobs", Db: db} }
	probe := func(p *api.Probe) *api.Sample {
		if p.Db == "" {
			return &api.Sample{Reason: "no such database"}
		}
		return &api.Sample{Value: proto.Float64(float64(len(p.Db)))}
	}
	failure := func(why string) scale.Wish { return scale.Wish{Failed: true, Reason: why} }
	const key = `probe.influx("jobs")`
	for name, c := range map[string]struct {
		policy policy
		want   scale.Wish
	}{
		"one probe, twice": {
			sumOf(jobs("ab"), jobs("ab")), scale.Wish{Count: 4, Reason: "the sum", Values: map[string]float64{key: 2}},
		},
		"two probes with one label": {
			sumOf(jobs("a"), jobs("ab")),
			scale.Wish{Count: 3, Reason: "the sum", Values: map[string]float64{key + " #1": 1, key + " #2": 2}},
		},
		"no value": {sumOf(jobs("")), failure(key + " has no value: no such database")},
		"endless probes": {
			returns(&api.Op{Kind: api.OpCheck, Probe: jobs("a")}, nil), failure("it runs more than 8 probes"),
		},
		"an error": {returns(nil, errors.New("p.star:2:3: oops\nmore")), failure("p.star:2:3: oops")},
		"no count": {returns(&api.Op{Kind: api.OpFail, Reason: "oops"}, nil), failure("it returned no count: oops")},
		"a long reason": {
			returns(&api.Op{Kind: api.OpSucceed, Count: 1, Reason: "a" + strings.Repeat("ä", 300)}, nil),
			scale.Wish{Count: 1, Reason: "a" + strings.Repeat("ä", 199)},
		},
	} {
		got := scale.Ask(scale.Policy{Spec: &api.AutoscaleSpec{}}, newDriver().at, &api.ScaleInput{}, c.policy, probe)
		got = scale.Wish{Count: got.Count, Reason: got.Reason, Failed: got.Failed, Values: got.Values}
		require.Equal(t, c.want, got, name)
	}
}

func TestAProbesKeyHasNoCredentials(t *testing.T) {
	for url, want := range map[string]string{
		"https://queue.test/size?token=secret":   "https://queue.test/size",
		"${orch:url:http:queue:80}/size?a=b":     "http://queue:80/size",
		"https://me:sec@ret@queue.test/a@b?c=d":  "https://queue.test/a@b",
		"http://queue.test/users/me@example.org": "http://queue.test/users/me@example.org",
	} {
		require.Equal(t, `probe.http("`+want+`")`, scale.ProbeKey(&api.Probe{Type: api.ProbeHTTP, Url: url}))
	}
}
