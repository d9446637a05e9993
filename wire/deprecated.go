package wire

// CodeStranger is the former name of [CodeNotNeighbour].
//
// Deprecated: Use CodeNotNeighbour.
const CodeStranger = CodeNotNeighbour
