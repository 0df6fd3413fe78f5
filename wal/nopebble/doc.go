// Package pebble replaces github.com/cockroachdb/pebble in the build. Dragonboat links Pebble for a
// log store that Chronik never opens, because it uses package wal instead. This package declares
// the names that Dragonboat refers to, without an implementation; Open returns an error.
package pebble
