package plan

// Deed is the former name of [ActionKind].
//
// Deprecated: Use ActionKind.
type Deed = ActionKind

// Liars returns Attackers.
//
// Deprecated: Use Attackers.
func (p *Plan) Liars() []bool { return p.Attackers() }
