package hosts

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts/database"
	"orch/internal/wake"
)

const (
	storePort = "18080"
	// uploadInterval is the pause between two uploads, and between two attempts to connect.
	uploadInterval = 25 * time.Millisecond
)

// uploader is a client outside of the cluster. It keeps uploading a file and then inserting a row that names it.
type uploader struct {
	t    *testing.T
	host string // that publishes both ports
	web  http.Client

	turn sync.Mutex // held during an upload or a pause

	mu      sync.Mutex
	uploads []upload // that were acknowledged, except for those that a restore has dropped
}

type upload struct {
	name string
	at   time.Time // when its row was acknowledged
}

// startUploader returns a client that runs until the test ends.
func startUploader(t *testing.T, host string) *uploader {
	u := &uploader{t: t, host: host, web: http.Client{Transport: &http.Transport{}, Timeout: 5 * time.Second}}
	u.query("CREATE TABLE IF NOT EXISTS uploads (name text PRIMARY KEY)")
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		for ctx, count := t.Context(), 0; wake.Sleep(ctx, uploadInterval); {
			// The connection is older than each upload, so no row for a lost file goes into the next database.
			db, err := database.Dial(ctx, net.JoinHostPort(host, database.Port))
			if err != nil {
				continue
			}
			for err == nil && wake.Sleep(ctx, uploadInterval) {
				count++ // An upload that wasn't acknowledged may be stored, so its name isn't used again.
				err = u.upload(ctx, db, strconv.Itoa(count))
			}
			db.Close()
		}
	})
	return u
}

func (u *uploader) upload(ctx context.Context, db *database.Conn, name string) error {
	u.turn.Lock()
	defer u.turn.Unlock()
	if content, err := u.file(ctx, name, "&add="+name); err != nil || content != name {
		return errors.Join(err, fmt.Errorf("file %s wasn't stored", name))
	}
	if _, err := db.Query("INSERT INTO uploads VALUES ('"+name+"')", 5*time.Second); err != nil {
		return err
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.uploads = append(u.uploads, upload{name, time.Now()})
	return nil
}

// pause stops the uploads until resume is called.
func (u *uploader) pause() (resume func()) {
	u.turn.Lock()
	return u.turn.Unlock
}

// file returns the content of a file, which is its name, or "" if the store doesn't have it.
func (u *uploader) file(ctx context.Context, name, parameters string) (string, error) {
	url := "http://" + net.JoinHostPort(u.host, storePort) + "/file?path=/data/" + name + parameters
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return "", err
	}
	response, err := u.web.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	switch response.StatusCode {
	case http.StatusOK:
		return string(content), err
	case http.StatusNotFound:
		return "", err
	}
	return "", fmt.Errorf("%s: %s", response.Status, content)
}

// retry calls try until it succeeds.
func (u *uploader) retry(what string, try func() error) {
	u.t.Helper()
	var err error
	if !e2e.Becomes(e2e.Awaited, func() bool { err = try(); return err == nil }) {
		u.t.Fatalf("cannot %s: %v", what, err)
	}
}

func (u *uploader) query(sql string) (rows []string) {
	u.t.Helper()
	u.retry("run "+sql, func() error {
		db, err := database.Dial(u.t.Context(), net.JoinHostPort(u.host, database.Port))
		if err != nil {
			return err
		}
		defer db.Close()
		rows, err = db.Query(sql, time.Minute)
		return err
	})
	return rows
}

func (u *uploader) acknowledged() []upload {
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.Clone(u.uploads)
}

// await waits until a number of further uploads were acknowledged.
func (u *uploader) await(count int) {
	u.t.Helper()
	count += len(u.acknowledged())
	require.True(u.t, e2e.Becomes(e2e.Awaited, func() bool { return len(u.acknowledged()) >= count }), "no uploads")
}

// check fails the test if a row lacks its file, or if the database lacks a row that was acknowledged before a time. It
// returns the uploads that are lost.
func (u *uploader) check(what string, until time.Time) (lost []upload) {
	u.t.Helper()
	acknowledged, rows := u.acknowledged(), u.query("SELECT name FROM uploads")
	hasRow, withoutFile, due := map[string]bool{}, 0, 0
	for _, name := range rows {
		hasRow[name] = true
		u.retry("read file "+name, func() error {
			content, err := u.file(u.t.Context(), name, "")
			if err == nil && content != name {
				withoutFile++
			}
			return err
		})
	}
	for _, up := range acknowledged {
		if up.at.Before(until) {
			due++
			require.True(u.t, hasRow[up.name], "%s: row %s is lost, but is older than %v", what, up.name, until)
		} else if !hasRow[up.name] {
			lost = append(lost, up)
		}
	}
	u.t.Logf("%s: %d rows, %d without a file; all %d that were due are there, and %d later ones are lost",
		what, len(rows), withoutFile, due, len(lost))
	require.NotZero(u.t, due, "%s: there is nothing to check", what)
	require.Zero(u.t, withoutFile, "%s: rows lack their files", what)
	return lost
}

// forget keeps later checks from expecting some uploads.
func (u *uploader) forget(lost []upload) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.uploads = slices.DeleteFunc(u.uploads, func(up upload) bool { return slices.Contains(lost, up) })
}
