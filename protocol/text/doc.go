// Package text parses values and files that users write, and escapes untrusted text for display.
//
// Each kind of value has one parser, which flags, environment variables, configuration files and
// scenarios share. An ambiguous value is an error that quotes it and shows the expected form.
package text
