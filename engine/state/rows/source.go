package rows

import (
	"iter"
	"runtime"
	"sync"
	"sync/atomic"
)

// Source is encoded rows, in chunks that can be decoded independently.
type Source struct {
	// Next appends the next chunk to buf. It returns an empty one at the end. Calls don't overlap.
	Next func(buf []byte) ([]byte, error)
	// NewDecoder returns a function, for one goroutine, that passes the rows of a chunk to add. It must not keep the
	// chunk.
	NewDecoder func() func(chunk []byte, add func(*Table, any)) error
}

// batch is a decoded chunk.
type batch struct {
	rows []tableRow
	err  error
}

// maxDecoders is enough to keep the one goroutine busy that inserts rows.
const maxDecoders = 4

// batches decodes the chunks on several goroutines, and returns the results in the order of the chunks.
func (s Source) batches() iter.Seq[batch] {
	return func(yield func(batch) bool) {
		p := &pipeline{source: s, results: make(chan chan batch, 4*maxDecoders)}
		var decoders sync.WaitGroup
		for range min(runtime.GOMAXPROCS(0), maxDecoders) {
			decoders.Go(p.decodeChunks)
		}
		go func() {
			decoders.Wait()
			close(p.results)
		}()

		for result := range p.results {
			if !yield(<-result) {
				p.ended.Store(true)
				break
			}
		}
		for range p.results {
			// Discard the rest, so that no decoder stays blocked or reads the source after the iteration.
		}
	}
}

// pipeline is what the decoders of a source share.
type pipeline struct {
	results chan chan batch // a channel for each chunk, in the order in which they were read
	ended   atomic.Bool     // the source is exhausted or has failed, or the consumer has stopped

	reading sync.Mutex
	source  Source
}

// pendingChunk is a chunk that has been read, and has its place among the results.
type pendingChunk struct {
	data   []byte
	err    error // of the read
	result chan<- batch
}

// readChunk reads the next chunk into buf. It returns false once the pipeline has ended.
func (p *pipeline) readChunk(buf []byte) (pendingChunk, bool) {
	p.reading.Lock()
	defer p.reading.Unlock()
	if p.ended.Load() {
		return pendingChunk{}, false
	}
	data, err := p.source.Next(buf)
	if err != nil || len(data) == 0 {
		p.ended.Store(true)
	}
	result := make(chan batch, 1)
	p.results <- result // while the lock is held, which keeps the order
	return pendingChunk{data: data, err: err, result: result}, true
}

// decodeChunks reads and decodes chunks until the pipeline ends.
func (p *pipeline) decodeChunks() {
	decode := p.source.NewDecoder()
	var buf []byte
	for {
		chunk, ok := p.readChunk(buf)
		if !ok {
			return
		}
		b := batch{err: chunk.err}
		if b.err == nil {
			b.err = decode(chunk.data, func(t *Table, row any) { b.rows = append(b.rows, tableRow{t, row}) })
		}
		chunk.result <- b
		buf = chunk.data[:0]
	}
}

type tableRow struct {
	table *Table
	row   any
}
