package store

import (
	"time"

	"github.com/hashicorp/raft"
)

const (
	// maxBatchBytes limits the entries of one request, unless the first alone is larger. Raft only counts entries.
	maxBatchBytes = 4 << 20
	// reportAfter is the time after which raft learns how far a follower has come, so that it can commit that much.
	// Doing so after each batch would be slow: raft reads all the remaining entries from the disk again.
	reportAfter = time.Second
)

// appendInBatches sends the entries of req in batches of limited size. It may stop early and report success: then it
// shortens req.Entries to those that the follower has, from which raft reads where to continue.
func appendInBatches(
	req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
	send func(*raft.AppendEntriesRequest, *raft.AppendEntriesResponse) error,
) error {
	if batchLength(req.Entries) == len(req.Entries) {
		return send(req, resp)
	}
	start := time.Now()
	batch := *req
	stored := 0 // entries that the follower has confirmed
	for stored < len(req.Entries) {
		rest := req.Entries[stored:]
		batch.Entries = rest[:batchLength(rest)]
		last := batch.Entries[len(batch.Entries)-1]
		// What the follower has beyond this batch may be from another leader, and must not be committed.
		batch.LeaderCommitIndex = min(req.LeaderCommitIndex, last.Index)

		var batchResp raft.AppendEntriesResponse
		err := send(&batch, &batchResp)
		failed := err != nil || !batchResp.Success
		if failed && stored > 0 {
			break // report the earlier batches; raft's next request meets the failure again
		}
		*resp = batchResp
		if failed {
			return err
		}
		stored += len(batch.Entries)
		if time.Since(start) >= reportAfter {
			break
		}
		batch.PrevLogEntry, batch.PrevLogTerm = last.Index, last.Term
	}
	req.Entries = req.Entries[:stored]
	return nil
}

// batchLength returns how many of the entries fit into one request.
func batchLength(entries []*raft.Log) int {
	size := 0
	for i, e := range entries {
		size += len(e.Data)
		if size > maxBatchBytes && i > 0 {
			return i
		}
	}
	return len(entries)
}
