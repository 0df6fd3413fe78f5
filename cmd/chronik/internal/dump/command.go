package dump

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"chronik/actors/broker"
	"chronik/cluster/entry"
	"chronik/cluster/replica"
	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/batch"
	"chronik/wal"
)

// walRecord is a log record with decoded commands. Its Entries replace the embedded ones in JSON.
type walRecord struct {
	wal.DumpRecord
	Entries []walEntry `json:"entries,omitempty"`
}

// walEntry is a Raft entry with its command, which Raft's own entries lack.
type walEntry struct {
	wal.DumpEntry
	Command *commandInfo `json:"command,omitempty"`
}

// commandInfo is a decoded command. Only commands of data shards have items. If decoding failed,
// head holds the error.
type commandInfo struct {
	head  fields
	items []fields
}

func walRecordOf(r wal.DumpRecord) walRecord {
	out := walRecord{DumpRecord: r}
	for _, e := range r.Entries {
		we := walEntry{DumpEntry: e}
		if e.Command != nil {
			info := commandOf(r.ShardID, e.Command)
			we.Command = &info
		}
		out.Entries = append(out.Entries, we)
	}
	return out
}

// field is a name and a value that can be printed and marshalled.
type field struct {
	name  string
	value any
}

// fields keep their order, in text and in JSON.
type fields []field

// MarshalJSON implements json.Marshaler.
func (f fields) MarshalJSON() ([]byte, error) {
	var b bytes.Buffer
	for i, x := range f {
		value, err := json.Marshal(x.value)
		if err != nil {
			return nil, err
		}
		b.WriteByte("{,"[min(i, 1)])
		fmt.Fprintf(&b, "%q:%s", x.name, value)
	}
	b.WriteByte('}')
	return b.Bytes(), nil
}

// String returns name=value pairs. Values other than plain numbers and words are JSON.
func (f fields) String() string {
	parts := make([]string, 0, len(f))
	for _, x := range f {
		text := fmt.Sprint(x.value)
		if value, err := json.Marshal(x.value); err == nil && (strings.ContainsAny(text, " \"=") || value[0] == '{') {
			text = string(value)
		}
		parts = append(parts, x.name+"="+text)
	}
	return strings.Join(parts, " ")
}

// MarshalJSON implements json.Marshaler.
func (c commandInfo) MarshalJSON() ([]byte, error) {
	if c.items == nil {
		return c.head.MarshalJSON()
	}
	return append(slices.Clip(c.head), field{"items", c.items}).MarshalJSON()
}

func commandOf(shardID uint64, cmd []byte) commandInfo {
	var c commandInfo
	var err error
	if shardID == broker.MetaShard {
		c, err = metadataCommand(cmd)
	} else {
		c, err = entryCommand(cmd)
	}
	if err != nil {
		return commandInfo{head: fields{{"error", err.Error()}}}
	}
	return c
}

func metadataCommand(b []byte) (commandInfo, error) {
	origin, id, cmd, err := replica.DecodeProposal(b)
	if err != nil {
		return commandInfo{}, err
	}
	kind := strings.TrimPrefix(fmt.Sprintf("%T", cmd), "*metafsm.")
	return commandInfo{head: fields{{"kind", kind}, {"origin", origin}, {"id", id}, {"fields", cmd}}}, nil
}

func entryCommand(b []byte) (commandInfo, error) {
	e, err := entry.Parse(b)
	if err != nil {
		return commandInfo{}, err
	}
	c := commandInfo{
		head:  fields{{"run", e.Run}, {"seq", e.Seq}, {"time", *cli.TimestampOf(e.TimeMs)}},
		items: make([]fields, 0, e.Len()),
	}
	for it := e.Items(); it.Next(); {
		c.items = append(c.items, append(fields{{"kind", it.Kind().String()}}, itemOf(&it)...))
	}
	return c, nil
}

// itemOf describes the iterator's current item.
func itemOf(it *entry.Iterator) fields {
	switch it.Kind() {
	case entry.KindAppend:
		a := it.Append()
		return append(fields{{"partition", a.Partition}}, batchOf(a.Batch)...)
	case entry.KindOpen:
		o := it.Open()
		return fields{{"partition", o.Partition}, {"start_offset", o.StartOffset}, {"epoch_base", o.EpochBase}, {"state_bytes", len(o.State)}}
	case entry.KindClose:
		c := it.Close()
		return fields{{"partition", c.Partition}, {"epoch_base", c.EpochBase}}
	case entry.KindAdvanceLogStart:
		a := it.AdvanceLogStart()
		return fields{{"partition", a.Partition}, {"offset", a.Offset}}
	case entry.KindForgetAborted:
		f := it.ForgetAborted()
		return fields{{"partition", f.Partition}, {"below", f.Below}}
	case entry.KindExpireProducers:
		x := it.ExpireProducers()
		return fields{{"partition", x.Partition}, {"before", *cli.TimestampOf(x.BeforeMs)}}
	case entry.KindSeal:
		s := it.Seal()
		return fields{{"partition", s.Partition}, {"epoch_base", s.EpochBase}, {"for", s.For}}
	case entry.KindUnseal:
		u := it.Unseal()
		return fields{{"partition", u.Partition}, {"epoch_base", u.EpochBase}, {"for", u.For}}
	case entry.KindMarker:
		m := it.Marker()
		return fields{
			{"partition", m.Partition},
			{"producer_id", m.ProducerID},
			{"producer_epoch", m.ProducerEpoch},
			{"coordinator_epoch", m.CoordinatorEpoch},
			{"ordinal", m.Ordinal},
			{"commit", m.Commit},
		}
	case entry.KindPrepare:
		p := it.Prepare()
		return fields{{"partition", p.Partition}, {"start_offset", p.StartOffset}, {"epoch_base", p.EpochBase}}
	case entry.KindImport:
		m := it.Import()
		return append(fields{{"partition", m.Partition}, {"base_offset", movedOffset(m.Batch)}}, batchOf(m.Batch)...)
	case entry.KindSetLevel:
		return fields{{"level", it.SetLevel().Level}}
	default: // a fence has nothing beyond its kind
		return nil
	}
}

// movedOffset returns the base offset of an imported batch, or -1 if raw is too short.
func movedOffset(raw []byte) int64 {
	if len(raw) < batch.HeaderSize {
		return -1
	}
	return batch.Batch(raw).BaseOffset()
}

// batchOf describes a batch that has no offset yet.
func batchOf(raw []byte) fields {
	b := batch.Batch(raw)
	if len(b) < batch.HeaderSize {
		return fields{{"bytes", len(b)}}
	}
	f := fields{{"bytes", len(b)}, {"records", b.NumRecords()}, {"codec", b.Codec().String()}}
	if b.ProducerID() >= 0 {
		f = append(f, field{"producer_id", b.ProducerID()}, field{"producer_epoch", b.ProducerEpoch()}, field{"base_sequence", b.BaseSequence()})
	}
	if b.IsTransactional() {
		f = append(f, field{"transactional", true})
	}
	return f
}

func (e *walEntry) print(out io.Writer) error {
	fmt.Fprintf(out, "  index=%d term=%d bytes=%d", e.Index, e.Term, e.Bytes)
	if e.Error != "" {
		fmt.Fprintf(out, " error=%q", e.Error)
	}
	if e.Command == nil {
		_, err := fmt.Fprintln(out)
		return err
	}
	_, err := fmt.Fprintf(out, " %s\n", e.Command.head)
	for _, item := range e.Command.items {
		_, err = fmt.Fprintf(out, "    %s\n", item)
	}
	return err
}
