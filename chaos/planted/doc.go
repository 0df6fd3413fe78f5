// Package planted holds the mutation tests, which show that the test suite catches bugs. Each
// mutation is a small, realistic bug: an off-by-one error, a forgotten field, an error reported as
// success. It is a text replacement that is applied only while one test is built, and that test
// must then fail. Mutations that only a whole cluster reveals are compiled together and enabled one
// at a time.
//
// If you change a line that a mutation patches, update the mutation. If you fix a bug that no test
// had found, add it as a mutation, with its test.
package planted
