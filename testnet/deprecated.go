package testnet

// Deed is the former name of [ActionKind].
//
// Deprecated: Use ActionKind.
type Deed = ActionKind
