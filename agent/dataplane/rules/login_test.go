package rules

import (
	"encoding/base64"
	"testing"

	"orch/engine/api"
)

// A password that was right isn't checked again after another change of the port, but after one of its users.
func TestRememberedPasswords(t *testing.T) {
	const right, changed = "ann:{SHA}qUqP5cyxm6YcTAhz05Hph5gvu9M=", "ann:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ="
	table := func(path, user string) *Table {
		return tableOf([]*api.Rule{{Host: "a.test", Path: "/", Users: []string{user}}, {Host: "a.test", Path: path}})
	}
	rule := func(t *Table) *Rule { return t.Find([]byte("a.test"), []byte("/")) }
	before := table("/x", right)
	q := &Request{Authorization: []byte("Basic " + base64.StdEncoding.EncodeToString([]byte("ann:test")))}
	if a := rule(before).Answer(q); a != nil {
		t.Fatalf("the password is refused: %+v", a)
	}
	after := table("/y", right)
	after.Remember(before)
	if n := len(rule(after).login.known); n != 1 {
		t.Errorf("%d passwords are known after another rule has changed", n)
	}
	after = table("/y", changed)
	after.Remember(before)
	if rule(after).Answer(q) == nil {
		t.Error("the old password is accepted after it has changed")
	}
}
