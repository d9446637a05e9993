// Package tidy tests the conventions of this repository: import order, size limits, doc comments, the ratio of test
// code to source, the purity of the core, and the choice of parts of the release check. Each rule states its reason.
package tidy
