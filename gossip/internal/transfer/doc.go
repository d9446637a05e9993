// Package transfer copies the model from running peers (donors) to a joining peer (the joiner).
//
//	joiner   Ask          Take             Fetch ...
//	donor         Offer         Contents              Range ...
//
// The joiner asks several peers for offers and chooses a snapshot (source.go). It downloads ranges in parallel from
// all donors whose hashes agree and checks each range against its hash (download.go). Start with Service.Fetch in
// joiner.go; donor.go is the other side.
package transfer
