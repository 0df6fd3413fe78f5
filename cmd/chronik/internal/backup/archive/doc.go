// Package archive defines the directory format of "chronik backup" and "chronik restore".
//
// Each backup has its own directory, named after its start time:
//
//	2026-12-24T07-00-00Z/copy.json                            the manifest
//	2026-12-24T07-00-00Z/orders/3-00000000000000001200.log    records of partition 3 from offset 1200
//
// A .log file is a plain sequence of Kafka record batches (format 2), as brokers send them. The
// manifest lists the backup's files with their SHA-256. Backups are incremental, so some files may
// be in the directories of earlier backups. Files never change, so any tool can mirror an archive.
//
// Files after a batch of an open transaction are marked as provisional. The next backup does not
// reuse them, because it may have to include that batch.
//
// A backup is atomic: copy.json appears when everything else is durable. Until then the manifest is
// unfinished.json, from which the next backup resumes. The next backup also removes files that no
// copy.json lists.
package archive
