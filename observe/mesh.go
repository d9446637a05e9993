package observe

import "slices"

// States of a peer that the terminal and the dashboard show, beside those of PeerState.Status.
const (
	Gone   = "gone"   // it has left, has been killed, or is silent
	Paused = "paused" // by a testnet
)

// Finished is the status and the state of a peer that has reached the end of its training, also after it has left.
const Finished = "finished"

// MeshRow is a peer as the whole mesh sees it. The terminal and the dashboard both show these rows.
type MeshRow struct {
	*PeerState
	// State is joining, training, straggling, paused, finished, stopped or gone.
	State string
	// Share is the peer's influence: its share in the mixes of the others. The shares of all peers sum to 1. They are
	// 0 if too few peers report their links. In the state of an agent of the first release, they are the shares in that
	// agent's own mixes.
	Share Number
}

// Absent reports whether the peer is gone or has finished, so that it has no links.
func (r MeshRow) Absent() bool { return r.State == Gone || r.State == Finished }

// MeshRows combines what the peers report about each other.
func MeshRows(peers []PeerState) []MeshRow {
	rows := make([]MeshRow, len(peers))
	index := make(map[string]int, len(peers))
	for i := range peers {
		rows[i], index[peers[i].Peer] = MeshRow{PeerState: &peers[i], State: peers[i].Status}, i
		switch peers[i].Status {
		case "silent":
			rows[i].State = Gone
		case "member", "starting":
			rows[i].State = "joining"
		case "straggling":
			rows[i].State = "training" // all neighbours decide below
		}
	}
	if slices.ContainsFunc(peers, func(p PeerState) bool { return p.Neighbour }) &&
		!slices.ContainsFunc(peers, func(p PeerState) bool { return len(p.Links) > 0 }) {
		addOwnView(rows)
		return rows
	}
	var total Number
	votes := make([]int, len(peers)) // neighbours that call the peer a straggler, minus those that do not
	for _, row := range rows {
		for _, link := range row.Links {
			if i, known := index[link.Peer]; known && link.Up && !row.Absent() && !rows[i].Absent() {
				rows[i].Share += link.Influence
				total += link.Influence
				if votes[i]--; link.Straggler {
					votes[i] += 3 // a third of the neighbours suffice: slow ones do not notice
				}
			}
		}
	}
	known := total > 0 && mostReport(rows)
	for i := range rows {
		if rows[i].Share /= total; !known {
			rows[i].Share = 0
		}
		if votes[i] > 0 && rows[i].State == "training" {
			rows[i].State = "straggling"
		}
	}
	return rows
}

// addOwnView uses what one agent has measured of its neighbours. An agent of the first release reports no links, and
// has these measurements in the neighbours' rows.
func addOwnView(rows []MeshRow) {
	for i, row := range rows {
		if !row.Neighbour && !row.Self || row.Absent() {
			continue
		}
		if rows[i].Share = row.Influence; row.Status == "straggling" {
			rows[i].State = row.Status
		}
	}
}

// mostReport reports whether over three quarters of the peers that mix publish their links. Agents of the first release
// do not.
func mostReport(rows []MeshRow) bool {
	mixing, reporting := 0, 0
	for _, row := range rows {
		if row.Share > 0 || len(row.Links) > 0 && !row.Absent() {
			if mixing++; len(row.Links) > 0 {
				reporting++
			}
		}
	}
	return 4*reporting > 3*mixing
}
