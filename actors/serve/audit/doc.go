// Package audit writes a node's audit log: one line of JSON for each change, authentication and
// denied request.
//
// Callers never wait for the file. Changes have a queue budget of their own and are fsynced.
// Everything that a client without permissions can cause is aggregated in bounded memory
// (aggregate.go) and is removed first by the size bound (rotate.go). Whatever is missing from the
// log is marked in it by a gap record.
package audit
