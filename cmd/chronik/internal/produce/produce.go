// Package produce implements "chronik produce".
package produce

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"chronik/cmd/chronik/internal/cli"
)

const (
	// producedBytesMax and producedRecordsMax limit the unacknowledged input. Reading blocks above
	// them.
	producedBytesMax   = 64 << 20
	producedRecordsMax = 100_000
	// recordBytesLimit is the most that --max-record-bytes accepts: one batch
	// must fit into one request.
	recordBytesLimit = 64 << 20
	// flushTimeout bounds the wait for in-flight records after an interrupt.
	flushTimeout = 5 * time.Second
)

type produceFlags struct {
	cli.ClientFlags
	acks, compression string
	input             string
	idempotent        bool
	keySeparator      string
	key               string
	hasKey            bool
	partition         int32
	headers           []string
	recordBytes       int
	deliveryTimeout   time.Duration
	txn               txnWriter
}

// Command returns the produce command.
func Command() *cobra.Command {
	var f produceFlags
	cmd := &cobra.Command{
		Use: "produce TOPIC", Short: "Write lines from stdin as records", GroupID: cli.GroupClient,
		Long: `Write each line of stdin as one record, without its line ending (\n or \r\n). UTF-16
input with a byte order mark is converted to UTF-8.

--key sets one key for all records. With --key-separator (-k), the text before the first
separator is the key; empty lines are skipped, and other lines without it are an error.
Records are partitioned by key, or spread over the partitions if they have none.

With --input json, each line is a record as 'chronik consume --json' prints it:
  {"key":"alice","value":"hello","headers":[{"key":"a","value":"1"}],"partition":3}
Only value is required. null is a tombstone, and JSON other than a string is stored
verbatim. Headers may also be an object, such as {"a":"1"}. Binary data is base64, with
"value_encoding":"base64". timestamp is milliseconds since 1970 or a time such as
"2026-01-31T08:00:00Z", which is local if it has no zone. topic, offset and blank lines
are ignored.

With --transactional-id, the whole input is one transaction, so read_committed consumers
see all of it or nothing. --transaction-lines splits it into several. A failure or Ctrl-C
aborts the open transaction.

The command stops at the first failed record or at Ctrl-C, and reports the line to resume
from. It prints a summary to stderr. The exit code is 0 only if every record was
acknowledged.

--json prints the summary to stdout instead: an object with topic, acknowledged,
failed, bytes (keys and values acknowledged), seconds, next_line (where to resume, null
at the end) and partitions (partition, records, first_offset, last_offset; the offsets
are null with --acks 0); with --transactional-id also transactions (committed) and
aborted (records).`,
		Example: `  seq 1000 | chronik produce numbers
  echo hello | chronik produce chat --key alice
  printf 'alice\thello\n' | chronik produce chat --key-separator '\t'
  chronik produce events --compression zstd --header source=import < events.jsonl
  chronik consume orders --until-end --json | chronik produce copy --input json
  echo '{"key":"alice","value":null}' | chronik produce profiles --input json
  chronik produce ledger --transactional-id import-7 --transaction-lines 1000 < bookings`,
		Args: cli.OneArg("topic name"),
		RunE: func(cmd *cobra.Command, a []string) error { return f.run(cmd, a[0]) },
	}
	f.Add(cmd, "print the summary as JSON")
	fl := cmd.Flags()
	fl.StringVar(&f.acks, "acks", "all", "acknowledgements required for a record: all, 1 or 0")
	fl.StringVarP(&f.compression, "compression", "z", "none", "compression codec: none, gzip, snappy, lz4 or zstd")
	fl.BoolVar(&f.idempotent, "idempotent", true, "let the broker drop duplicates of retries; only with --acks all")
	fl.StringVarP(&f.input, "input", "i", inputLines, "input format: lines (one value per line) or json (one record per line)")
	fl.StringVarP(&f.keySeparator, "key-separator", "k", "", `separator between key and value in each line, such as '\t' (default: lines have no key)`)
	fl.StringVar(&f.key, "key", "", "key of every record")
	fl.Int32VarP(&f.partition, "partition", "p", -1, "partition to write to (default: by key, or spread)")
	fl.StringArrayVarP(&f.headers, "header", "H", nil, "KEY=VALUE header for every record; can be repeated")
	fl.IntVar(&f.recordBytes, "max-record-bytes", 1_000_000, "maximum size of a record")
	fl.DurationVar(&f.deliveryTimeout, "delivery-timeout", 2*time.Minute, "how long a record is retried")
	fl.StringVar(&f.txn.id, "transactional-id", "", "write in transactions with this ID, which fences its previous producer")
	fl.Int64Var(&f.txn.lines, "transaction-lines", 0, "records per transaction (default: all of stdin)")
	fl.DurationVar(&f.txn.timeout, "transaction-timeout", time.Minute, "time after which the broker aborts an open transaction")
	return cmd
}

// The values of --input.
const (
	inputLines = "lines"
	inputJSON  = "json"
)

// options returns the producer's settings.
func (f *produceFlags) options(cmd *cobra.Command, topic string) ([]kgo.Opt, error) {
	if f.recordBytes < 1 || f.recordBytes > recordBytesLimit {
		return nil, cli.Usagef("--max-record-bytes must be between 1 and %d, not %d", recordBytesLimit, f.recordBytes)
	}
	if cmd.Flags().Changed("partition") && f.partition < 0 {
		return nil, cli.Usagef("--partition must be 0 or more, not %d", f.partition)
	}
	switch {
	case f.input != inputLines && f.input != inputJSON:
		return nil, cli.Usagef("--input %q is not one of %s, %s", f.input, inputLines, inputJSON)
	case f.hasKey && (f.keySeparator != "" || f.input == inputJSON):
		return nil, cli.Usagef("--key cannot be used with --key-separator or --input json, which take the key from each line")
	case f.input == inputJSON && f.keySeparator != "":
		return nil, cli.Usagef("--key-separator cannot be used with --input json, where each record has its own key")
	}
	opts := []kgo.Opt{
		kgo.DefaultProduceTopic(topic), kgo.AllowAutoTopicCreation(),
		kgo.MaxBufferedRecords(producedRecordsMax), kgo.MaxBufferedBytes(max(producedBytesMax, 2*f.recordBytes)),
		kgo.ProducerBatchMaxBytes(f.batchBytes()),
	}
	if f.input == inputLines {
		opts = append(opts, kgo.RecordDeliveryTimeout(f.deliveryTimeout))
	}
	acks, err := f.ackOptions(cmd.Flags().Changed("idempotent"))
	if err != nil {
		return nil, err
	}
	codec, ok := codecs[f.compression]
	if !ok {
		return nil, cli.Usagef("--compression %q is not one of none, gzip, snappy, lz4, zstd", f.compression)
	}
	txn, err := f.txnOptions(cmd)
	if err != nil {
		return nil, err
	}
	opts = append(opts, slices.Concat(acks, txn)...)
	opts = append(opts, kgo.ProducerBatchCompression(codec))
	return opts, nil
}

func (f *produceFlags) txnOptions(cmd *cobra.Command) ([]kgo.Opt, error) {
	given := cmd.Flags().Changed
	switch {
	case f.txn.id == "" && (given("transactional-id") || given("transaction-lines") || given("transaction-timeout")):
		return nil, cli.Usagef("transactions require a non-empty --transactional-id")
	case f.txn.id == "":
		return nil, nil
	case given("transaction-lines") && f.txn.lines < 1:
		return nil, cli.Usagef("--transaction-lines must be at least 1, not %d", f.txn.lines)
	case f.txn.timeout < time.Millisecond:
		return nil, cli.Usagef("--transaction-timeout must be at least 1ms, not %v", f.txn.timeout)
	case !f.idempotent || f.acks != "all" && f.acks != "-1":
		return nil, cli.Usagef("--transactional-id needs --acks all and --idempotent")
	}
	return []kgo.Opt{kgo.TransactionalID(f.txn.id), kgo.TransactionTimeout(f.txn.timeout)}, nil
}

// lineBytes returns the maximum line length. In JSON, one byte can take six, as in \u0000.
func (f *produceFlags) lineBytes() int {
	if f.input == inputJSON {
		return 6*f.recordBytes + 64<<10
	}
	return f.recordBytes
}

// batchBytes returns the maximum batch size, which fits the largest record with its headers and
// framing.
func (f *produceFlags) batchBytes() int32 {
	n := f.recordBytes + 1024
	for _, h := range f.headers {
		n += len(h) + 16
	}
	return int32(n)
}

func (f *produceFlags) ackOptions(idempotentAsked bool) ([]kgo.Opt, error) {
	var acks kgo.Acks
	switch f.acks {
	case "all", "-1":
		if f.idempotent {
			return []kgo.Opt{kgo.RequiredAcks(kgo.AllISRAcks())}, nil
		}
		acks = kgo.AllISRAcks()
	case "1":
		acks = kgo.LeaderAck()
	case "0":
		acks = kgo.NoAck()
	default:
		return nil, cli.Usagef("--acks %q is not one of all, 1, 0", f.acks)
	}
	if f.idempotent && idempotentAsked {
		return nil, cli.Usagef("--idempotent needs --acks all, not --acks %s", f.acks)
	}
	return []kgo.Opt{kgo.RequiredAcks(acks), kgo.DisableIdempotentWrite()}, nil
}

// codecs are the values of --compression.
var codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

func (f *produceFlags) run(cmd *cobra.Command, topic string) error {
	f.hasKey = cmd.Flags().Changed("key")
	opts, err := f.options(cmd, topic)
	if err != nil {
		return err
	}
	separator, err := unescape(f.keySeparator)
	if err != nil {
		return err
	}
	if looksLikeKey(separator) {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: -k is --key-separator, but %q looks like a key; use --key to set the key of every record\n", separator)
	}
	headers, err := cli.ParsePairs("--header", f.headers)
	if err != nil {
		return err
	}
	byRecord := newPartitioner()
	c, err := f.Connect(cmd.Context(), append(opts, kgo.RecordPartitioner(byRecord))...)
	if err != nil {
		return err
	}
	defer c.Close()
	p := newProducer(c, newProgress(cmd.ErrOrStderr(), cli.OnTerminal(cmd.InOrStdin())), topic, f.acks != "0")
	p.partitioner = byRecord
	if f.txn.id != "" {
		if err := cli.RequireTransactions(cmd.Context(), c); err != nil {
			return err
		}
		p.txn, p.sum.Transactions, p.sum.Aborted = &f.txn, new(int64), new(int64)
	}
	if f.input == inputJSON {
		p.deliveryTimeout = f.deliveryTimeout
	}
	ctx, stop := cli.UntilSignal(cmd.Context())
	defer stop()
	begin := time.Now()
	inputErr := p.pump(ctx, f.records(cmd, separator, headers))
	sum := p.summary(time.Since(begin))
	if f.JSON {
		err = cli.PrintJSON(cmd.OutOrStdout(), sum)
	} else {
		fmt.Fprintln(cmd.ErrOrStderr(), sum)
	}
	err = errors.Join(inputErr, p.failure(), err)
	if sum.NextLine != nil && *sum.NextLine > 1 && p.acks && !cli.OnTerminal(cmd.InOrStdin()) {
		err = fmt.Errorf("%w; all lines before line %d are acknowledged: resume with 'tail -n +%[2]d FILE'", err, *sum.NextLine)
	}
	return err
}

// records returns a function that reads the next record from stdin, with its line number.
func (f *produceFlags) records(cmd *cobra.Command, separator []byte, headers []cli.Pair) func() (*kgo.Record, int64, error) {
	in, warned := newLineReader(cmd.InOrStdin(), f.lineBytes()), false
	isBlank := func(line []byte) bool {
		return f.input == inputJSON && len(bytes.TrimSpace(line)) == 0 || len(separator) > 0 && len(line) == 0
	}
	return func() (*kgo.Record, int64, error) {
		line, err := in.next()
		for err == nil && isBlank(line) {
			line, err = in.next()
		}
		if err != nil {
			return nil, 0, err
		}
		r, err := f.record(line, in.line, separator, headers)
		if err == nil && !warned && looksLikeSeconds(r.Timestamp) {
			warned = true
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: line %d: timestamp %d looks like seconds, but is written as milliseconds (%s), "+
				"so retention may delete the record soon; multiply seconds by 1000\n", in.line, r.Timestamp.UnixMilli(), r.Timestamp.UTC().Format(time.DateOnly))
		}
		return r, in.line, err
	}
}

// record converts a line to a record, which takes ownership of line.
func (f *produceFlags) record(line []byte, number int64, separator []byte, headers []cli.Pair) (*kgo.Record, error) {
	r, err := &kgo.Record{Value: line, Partition: -1}, error(nil)
	switch {
	case f.input == inputJSON:
		if r, err = recordOf(line); err == nil && sizeOf(r) > f.recordBytes {
			return nil, fmt.Errorf("line %d is a record with more than %d bytes (see --max-record-bytes)", number, f.recordBytes)
		}
	case f.hasKey:
		r.Key = []byte(f.key)
	case len(separator) > 0:
		r.Key, r.Value, err = cutKey(line, separator)
	}
	if err != nil {
		return nil, fmt.Errorf("line %d: %w", number, err)
	}
	if f.partition >= 0 {
		r.Partition = f.partition
	}
	for _, h := range headers {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: h.Key, Value: []byte(h.Value)})
	}
	return r, nil
}

// sizeOf returns the approximate size of a record in a batch.
func sizeOf(r *kgo.Record) int {
	n := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += len(h.Key) + len(h.Value) + 8
	}
	return n
}
