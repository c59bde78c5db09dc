package ratelimit

import (
	"fmt"
	"testing"
	"time"

	"orch/internal/testseed"
)

// The limiter agrees with a bucket that counts its tokens.
func TestLimiterIsATokenBucket(t *testing.T) {
	const token, burst = 400 * time.Millisecond, 4
	random, now := testseed.Rand(t), time.Unix(0, 0)
	l := New(token, burst, now)
	spellings := [][]string{
		{"192.0.2.1", "::ffff:192.0.2.1"}, {"192.0.2.2"}, {"2001:db8::1", "2001:db8::a:2"}, {"", "?"},
	}
	used := make([]time.Duration, len(spellings))
	for range 5000 {
		pause := time.Duration(random.IntN(200)) * time.Millisecond
		now = now.Add(pause)
		for i := range used {
			used[i] = max(0, used[i]-pause)
		}
		i := random.IntN(len(used))
		want := max(0, used[i]+token-burst*token)
		if want == 0 {
			used[i] += token
		}
		if client := spellings[i][random.IntN(len(spellings[i]))]; l.Take(client, now) != want {
			t.Fatalf("at %v, %q should wait for %v", now, client, want)
		}
	}
}

func TestLimiterWithTooManyClients(t *testing.T) {
	now := time.Unix(0, 0)
	l := New(time.Minute, 1, now)
	client := func(i int) string { return fmt.Sprintf("10.%d.%d.%d", i>>16, i>>8&255, i&255) }
	for i := range maxClients {
		l.Take(client(i), now)
	}
	late := client(maxClients)
	if l.Take(late, now.Add(30*time.Second)) != 0 {
		t.Error("a new client is refused")
	}
	for i := range 1000 {
		l.Take(client(maxClients+1+i), now.Add(30*time.Second))
	}
	if len(l.own) != maxClients || l.Take(client(0), now.Add(30*time.Second)) != 30*time.Second {
		t.Errorf("the first client is no longer limited, or %d buckets are too many", len(l.own))
	}
	if l.Take(late, now.Add(time.Minute)) != 30*time.Second || len(l.own) != 0 {
		t.Errorf("the late client is no longer limited, or %d full buckets are kept", len(l.own))
	}
}
