// Package planted shows that the tests bite. Its tests are a list of small bugs, as people make
// them: off by one, a forgotten field, an error that is answered as success. None of them is in
// the product's code: each is a text that is replaced while one test is built, and this test has
// to fail. Those that only whole clusters show are built all at once, and switched on one by one.
//
// Whoever changes a line that is on the list plants the bug at its new place. Whoever mends a
// bug that no test had found adds it, with its test.
package planted
