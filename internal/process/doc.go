// Package process runs the built program: it starts a node, reads the line in
// which the node says that it serves and where, and stops, kills, pauses and
// resumes it. It knows the program's command line, nothing else.
package process
