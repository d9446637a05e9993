package data

// Shard is the former name of [Subset]. Elsewhere a shard is a leased part of pooled data.
//
// Deprecated: Use Subset.
type Shard = Subset

// Line is the former name of [Scaler].
//
// Deprecated: Use Scaler.
type Line = Scaler

// Deal calls [Distribute].
//
// Deprecated: Use Distribute.
func Deal(all Subset, parts []Partition, root uint64) ([]Subset, error) {
	return Distribute(all, parts, root)
}
