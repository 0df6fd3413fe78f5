// Package vfs is the file system abstraction of the storage layer.
//
// Storage code uses only [FS] and [File], never package os. There are three implementations:
//
//   - [OS] uses the operating system's files.
//   - [Mem] is an in-memory file system. On a simulated crash it loses everything that was not
//     synced, including names whose directory was not synced.
//   - [Fault] wraps another FS. It counts operations, can simulate a crash at any of them, and
//     injects errors, torn writes, hangs and corruption according to rules.
//
// A crash test runs its workload on a Fault around a Mem with [Fault.CrashAt] set to 1, 2, 3 and so
// on. It stops its goroutines with [Fault.Crash], calls [Mem.Crash], [Mem.CrashTorn] or [Mem.Kill],
// reopens the Mem and checks the contents. One conformance test defines the behavior that all
// implementations share.
package vfs
