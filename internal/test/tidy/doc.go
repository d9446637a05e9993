// Package tidy tests the conventions of this repository: import order, size limits, doc comments, the ratio of test
// code to source, and the purity of the core. Each rule states its reason.
package tidy
