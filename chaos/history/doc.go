// Package history records what the clients of a cluster sent and observed, and checks it against
// the final logs.
//
// A test records every record sent, acknowledged or consumed, and every high watermark and
// committed offset observed. At the end it reads each partition from its first offset and calls
// [History.Check], which reports lost, changed, duplicated, reordered and unknown records, offset
// gaps, and watermarks that decreased. The package is independent of any broker.
package history
