package dump

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"chronik/cmd/chronik/internal/cli"
	"chronik/protocol/batch"
	"chronik/wal/partlog"
	"chronik/wal/vfs"
)

func newSegment() *cobra.Command {
	var asJSON, records bool
	cmd := &cobra.Command{
		Use: "segment FILE", Short: "Print the record batches of a segment",
		Long: `Print the record batches of a segment; --records adds their records. FILE is the
segment's .log file (Kafka's format) or its .kept file. A .kept file refers to batches in
write-ahead log files, which must be in the same directory. The exit code is 1 if a
checksum does not match or the last batch is incomplete.

--json prints one object per batch and line with position, bytes, base_offset,
last_offset, records, leader_epoch, base_timestamp, max_timestamp (RFC 3339),
timestamp_type, codec, producer_id, producer_epoch, base_sequence, transactional,
control, crc, intact.`,
		Example: `  chronik dump segment chronik-data/replicas/s3/r1/p7/00000000000000000000.log
  chronik dump segment --records 00000000000000000000.log`,
		Args: cli.OneArg("segment file"),
		RunE: func(cmd *cobra.Command, a []string) error {
			if asJSON && records {
				return cli.Usagef("only one of --json and --records can be given")
			}
			return buffered(cmd.OutOrStdout(), func(out *bufio.Writer) error { return dumpSegment(out, a[0], asJSON, records) })
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print one JSON object per batch")
	cmd.Flags().BoolVar(&records, "records", false, "print the records of each batch")
	return cmd
}

// BatchInfo is a record batch in JSON output.
type BatchInfo struct {
	Position      int64   `json:"position"`
	Bytes         int     `json:"bytes"`
	BaseOffset    int64   `json:"base_offset"`
	LastOffset    int64   `json:"last_offset"`
	Records       int32   `json:"records"`
	LeaderEpoch   int32   `json:"leader_epoch"`
	BaseTimestamp *string `json:"base_timestamp"`
	MaxTimestamp  *string `json:"max_timestamp"`
	TimestampType string  `json:"timestamp_type"`
	Codec         string  `json:"codec"`
	ProducerID    int64   `json:"producer_id"`
	ProducerEpoch int16   `json:"producer_epoch"`
	BaseSequence  int32   `json:"base_sequence"`
	Transactional bool    `json:"transactional"`
	Control       bool    `json:"control"`
	CRC           string  `json:"crc"`
	Intact        bool    `json:"intact"`
}

func batchInfoOf(pos int64, b batch.Batch) BatchInfo {
	info := BatchInfo{
		Position: pos, Bytes: b.Size(), BaseOffset: b.BaseOffset(), LastOffset: b.LastOffset(), Records: b.NumRecords(),
		LeaderEpoch: b.LeaderEpoch(), BaseTimestamp: cli.TimestampOf(b.BaseTimestamp()), MaxTimestamp: cli.TimestampOf(b.MaxTimestamp()),
		TimestampType: "create_time", Codec: b.Codec().String(),
		ProducerID: b.ProducerID(), ProducerEpoch: b.ProducerEpoch(), BaseSequence: b.BaseSequence(),
		Transactional: b.IsTransactional(), Control: b.IsControl(), CRC: fmt.Sprintf("%08x", b.CRC()), Intact: b.VerifyCRC(),
	}
	if b.TimestampType() == batch.LogAppendTime {
		info.TimestampType = "log_append_time"
	}
	return info
}

func dumpSegment(out io.Writer, path string, asJSON, records bool) error {
	enc := cli.NewEncoder(out)
	damaged := 0
	err := partlog.DumpSegment(vfs.OS(), path, func(pos int64, b batch.Batch) error {
		info := batchInfoOf(pos, b)
		if !info.Intact {
			damaged++
		}
		if asJSON {
			return enc.Encode(info)
		}
		if err := info.print(out); err != nil || !records || !info.Intact {
			return err
		}
		return printRecords(out, b)
	})
	if damaged > 0 {
		err = errors.Join(err, fmt.Errorf("%s: %s with a wrong checksum", path, cli.Count(damaged, "record batch")))
	}
	return err
}

func (i *BatchInfo) print(out io.Writer) error {
	fmt.Fprintf(out, "position=%d bytes=%d offsets=%d-%d records=%d epoch=%d codec=%s max_timestamp=%v",
		i.Position, i.Bytes, i.BaseOffset, i.LastOffset, i.Records, i.LeaderEpoch, i.Codec, cli.OrDash(i.MaxTimestamp))
	if i.ProducerID >= 0 {
		fmt.Fprintf(out, " producer=%d producer_epoch=%d sequence=%d", i.ProducerID, i.ProducerEpoch, i.BaseSequence)
	}
	for _, mark := range []struct {
		set  bool
		text string
	}{{i.Transactional, " transactional"}, {i.Control, " control"}, {!i.Intact, " NOT INTACT"}} {
		if mark.set {
			fmt.Fprintf(out, "%s", mark.text)
		}
	}
	_, err := fmt.Fprintln(out)
	return err
}

// printRecords prints the records of an intact batch. Bytes that are not
// printable are escaped.
func printRecords(out io.Writer, b batch.Batch) error {
	for r, err := range batch.Records(b) {
		if err != nil {
			return err
		}
		if _, err := fmt.Fprintf(out, "  offset=%d key=%s value=%s\n", r.Offset, quoted(r.Key), quoted(r.Value)); err != nil {
			return err
		}
	}
	return nil
}

func quoted(b []byte) string {
	if b == nil {
		return "null"
	}
	return fmt.Sprintf("%q", b)
}
