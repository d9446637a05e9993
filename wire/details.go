package wire

// Limits of Details. The largest packet fits in MaxControl.
const (
	MaxFigures  = 16
	MaxLinks    = 256
	MaxWarnings = 16
)

// Details is what a peer broadcasts for dashboards, in addition to its Summary. It does not affect training.
type Details struct {
	StepRate float32 // local steps per second
	Figures  []Figure
	Links    []Link
	// Warnings holds the numbers of the active warnings, such as 103 for W103. Their texts stay at the peer, because
	// they can quote its data.
	Warnings []uint16
}

// Figure is the latest value of a named metric.
type Figure struct {
	Name  string
	Value float32
}

// Link is a peer's view of one neighbour.
type Link struct {
	Peer      uint32  // its ShortID
	Path      uint8   // 0: the link is down; 1: direct; 2: punched; 3: relayed
	Straggler bool    // the neighbour is a straggler
	Averaged  float32 // share of the recent mixes that included it; negative: no mix yet
	Fresh     float32 // share of the recent mixes that had a new estimate of it
	Influence float32
}

func (e *encoder) details(s Details) {
	e.f32(s.StepRate)
	e.count(len(s.Figures), MaxFigures, "figures")
	for _, f := range s.Figures {
		e.text(f.Name, MaxName)
		e.f32(f.Value)
	}
	e.count(len(s.Links), MaxLinks, "links")
	for _, l := range s.Links {
		e.u32(l.Peer)
		e.u8(l.Path)
		e.bool(l.Straggler)
		e.f32(l.Averaged)
		e.f32(l.Fresh)
		e.f32(l.Influence)
	}
	e.count(len(s.Warnings), MaxWarnings, "warnings")
	for _, number := range s.Warnings {
		e.u16(number)
	}
}

func (d *decoder) details() Details {
	s := Details{StepRate: d.f32()}
	for range d.count(MaxFigures, "figures") {
		s.Figures = append(s.Figures, Figure{Name: d.text(MaxName), Value: d.f32()})
	}
	for range d.count(MaxLinks, "links") {
		s.Links = append(s.Links, Link{
			Peer: d.u32(), Path: d.u8(), Straggler: d.bool(),
			Averaged: d.f32(), Fresh: d.f32(), Influence: d.f32(),
		})
	}
	for range d.count(MaxWarnings, "warnings") {
		s.Warnings = append(s.Warnings, d.u16())
	}
	return s
}
