package state

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state/rows"
)

// storedTable is a table with what it takes to save and restore it.
type storedTable struct {
	*rows.Table
	newRow func() proto.Message
	field  protowire.Number // of api.Record; storedTables sets it
}

var declaredTables []storedTable

// table declares a table. Snapshots store its rows in the field of api.Record that has their type.
func table[T any, Row interface {
	*T
	proto.Message
}](id func(Row) string) *rows.Table {
	t := rows.NewTable(schema, id)
	declaredTables = append(declaredTables, storedTable{Table: t, newRow: func() proto.Message { return Row(new(T)) }})
	return t
}

// storedTables returns all tables in the order of their fields, which is their order in a snapshot. It panics rather
// than let a snapshot lose a table.
var storedTables = sync.OnceValue(func() []storedTable {
	if len(declaredTables) != schema.Tables() {
		panic("a table was declared with rows.NewTable instead of table")
	}
	free := map[string]protowire.Number{} // by the type of the rows
	fields := (&api.Record{}).ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		free[string(fields.Get(i).Message().FullName())] = fields.Get(i).Number()
	}
	all := slices.Clone(declaredTables)
	for i, t := range all {
		name := string(proto.MessageName(t.newRow()))
		all[i].field = free[name]
		if all[i].field == 0 {
			panic(fmt.Sprintf("the table of %s needs a field of its own in api.Record", name))
		}
		delete(free, name)
	}
	slices.SortFunc(all, func(a, b storedTable) int { return cmp.Compare(a.field, b.field) })
	return all
})

// recordWriter writes rows as length-delimited api.Records, without building these. The zero value is ready to use.
type recordWriter struct{ head, row []byte }

func (w *recordWriter) write(to io.Writer, field protowire.Number, row proto.Message) (err error) {
	if w.row, err = marshal.MarshalAppend(w.row[:0], row); err != nil {
		return err
	}
	// The head has the length of the record, the tag of its only field, and the length of the row.
	w.head = protowire.AppendVarint(w.head[:0], uint64(protowire.SizeTag(field)+protowire.SizeBytes(len(w.row))))
	w.head = protowire.AppendTag(w.head, field, protowire.BytesType)
	w.head = protowire.AppendVarint(w.head, uint64(len(w.row)))
	if _, err := to.Write(w.head); err != nil {
		return err
	}
	_, err = to.Write(w.row)
	return err
}

// readRecord returns the row in an encoded api.Record, and its table.
func readRecord(record []byte) (*rows.Table, proto.Message, error) {
	field, kind, n := protowire.ConsumeTag(record)
	if n < 0 {
		return nil, nil, protowire.ParseError(n)
	}
	content, size := protowire.ConsumeBytes(record[n:])
	if kind != protowire.BytesType || n+size != len(record) {
		return nil, nil, errors.New("a record doesn't consist of one row")
	}
	for _, t := range storedTables() {
		if t.field == field {
			row := t.newRow()
			return t.Table, row, proto.Unmarshal(content, row)
		}
	}
	return nil, nil, errors.New("a row is of an unknown table")
}
