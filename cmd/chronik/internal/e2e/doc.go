// Package e2e tests the command line end to end. The test binary acts as the chronik binary, so
// the tests build nothing.
package e2e
