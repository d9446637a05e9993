// Package membership maintains the list of a run's live members.
//
// A peer joins through contacts, which are configured or found by mDNS and send it their member lists
// (contact.go). From then on every member announces its signed record on a GossipSub topic (topic.go, filter.go).
// A member that is only known second-hand is verified by a handshake (verify.go), and a silent one is suspected and
// then removed (detector.go).
//
// Start with Service, then table.go, which holds the rules for merging records and does no I/O.
package membership
