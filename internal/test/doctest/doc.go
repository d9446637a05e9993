// Package doctest tests the documentation against the program. It runs every command in a console block, or checks
// it by a rule in rules_test.go, and verifies links and the names of pages and tests. The tests that run
// commands belong to the tier of processes: scripts/tier.sh process.
//
// It also generates the recipe and configuration references. Run make generate after changing a recipe or a
// configuration key.
package doctest
