// Package archive keeps copies of topics in a directory, for "chronik backup" and "chronik restore".
//
// Each copy has a directory of its own, named after the time when it was begun:
//
//	2026-12-24T07-00-00Z/copy.json                            what the copy consists of
//	2026-12-24T07-00-00Z/orders/3-00000000000000001200.log    records of partition 3 from offset 1200
//
// A .log file is a sequence of Kafka's record batches (format 2), as brokers send them, without
// anything between. copy.json names the files of the copy, with their SHA-256. Some may lie in the
// directories of earlier copies: what was copied once is not copied again. Files never change, so
// all copies can be mirrored by any tool.
//
// Files after a batch of an open transaction are marked as provisional. The next backup does not
// reuse them, because it may have to include that batch.
//
// A copy is whole or not there: copy.json gets its name when everything else is durable. Before
// that it is unfinished.json, from which the next copy goes on. Files that no copy.json names are
// left over and go with the next copy.
package archive
