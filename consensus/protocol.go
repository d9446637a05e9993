package consensus

import "github.com/starling-ml/starling/consensus/protocol"

// Basic types; see package [protocol].
type (
	Peer     = protocol.Peer
	Time     = protocol.Time
	Duration = protocol.Duration
	Roster   = protocol.Roster
	Snapshot = protocol.Snapshot
)

// Messages between peers.
type (
	Message     = protocol.Message
	Estimate    = protocol.Estimate
	Established = protocol.Established
	Intent      = protocol.Intent
	Degree      = protocol.Degree
	Decoded     = protocol.Decoded
	Done        = protocol.Done
	Speed       = protocol.Speed
	Leases      = protocol.Leases
	Fragment    = protocol.Fragment
	Lease       = protocol.Lease
	Progress    = protocol.Progress
	Agreement   = protocol.Agreement
	Lineage     = protocol.Lineage
)

// Events, the input of [Machine.Step].
type (
	Event      = protocol.Event
	Wake       = protocol.Wake
	Rewired    = protocol.Rewired
	Joined     = protocol.Joined
	Left       = protocol.Left
	Received   = protocol.Received
	Trained    = protocol.Trained
	Sent       = protocol.Sent
	SendFailed = protocol.SendFailed
	MixTook    = protocol.MixTook
	Accessed   = protocol.Accessed
	Refetch    = protocol.Refetch
	Finish     = protocol.Finish
	Leaving    = protocol.Leaving
	Departure  = protocol.Departure
)

// Effects, the output of [Machine.Step], and their parts.
type (
	Effect      = protocol.Effect
	Train       = protocol.Train
	CancelTrain = protocol.CancelTrain
	CutTrain    = protocol.CutTrain
	Send        = protocol.Send
	Access      = protocol.Access
	Fetched     = protocol.Fetched
	Save        = protocol.Save
	Expel       = protocol.Expel
	Diverged    = protocol.Diverged
	Published   = protocol.Published
	Mixed       = protocol.Mixed
	Lost        = protocol.Lost
	Straggling  = protocol.Straggling
	Leased      = protocol.Leased
	Pass        = protocol.Pass
	Ignored     = protocol.Ignored
	Share       = protocol.Share
	Source      = protocol.Source
	Influence   = protocol.Influence
	End         = protocol.End
	Anchoring   = protocol.Anchoring
)

// Events and effects of package lifecycle.
type (
	StateFetched = protocol.StateFetched
	Restart      = protocol.Restart
	FetchState   = protocol.FetchState
	Connect      = protocol.Connect
	Halt         = protocol.Halt
	Limit        = protocol.Limit
	Alone        = protocol.Alone
	Averaging    = protocol.Averaging
	Averaged     = protocol.Averaged
	Ended        = protocol.Ended
	Clock        = protocol.Clock
	Course       = protocol.Course
	Holding      = protocol.Holding
	Discrepancy  = protocol.Discrepancy
	Agreed       = protocol.Agreed
	Met          = protocol.Met
	Stranded     = protocol.Stranded

	FetchBuffers   = protocol.FetchBuffers
	BuffersFetched = protocol.BuffersFetched
)

// Values of Departure and Limit.
const (
	LinkLost  = protocol.LinkLost
	Graceful  = protocol.Graceful
	Moved     = protocol.Moved
	Banned    = protocol.Banned
	StepLimit = protocol.StepLimit
	TimeLimit = protocol.TimeLimit
)

// The checkpointed state and its parts.
type (
	State          = protocol.State
	NeighbourState = protocol.NeighbourState
	LetterState    = protocol.LetterState
	TreeState      = protocol.TreeState
	ExchangeState  = protocol.ExchangeState
	HeardState     = protocol.HeardState
	GainState      = protocol.GainState
	BalanceState   = protocol.BalanceState
	TrackState     = protocol.TrackState
	VersionState   = protocol.VersionState
	LedgerState    = protocol.LedgerState
	GiftState      = protocol.GiftState
	DivisionState  = protocol.DivisionState
	RotaState      = protocol.RotaState
	LeaseState     = protocol.LeaseState
	Claim          = protocol.Claim
	RetentionState = protocol.RetentionState
)

// Units and limits.
const (
	Second    = protocol.Second
	Never     = protocol.Never
	MaxShards = protocol.MaxShards
	MaxLeases = protocol.MaxLeases
)

// Reasons in Leased, Expel, Ignored and Lost.
const (
	Finished            = protocol.Finished
	Dropped             = protocol.Dropped
	NotFinite           = protocol.NotFinite
	Exploded            = protocol.Exploded
	ReasonNothingDue    = protocol.ReasonNothingDue
	ReasonNotNeighbour  = protocol.ReasonNotNeighbour
	ReasonNoLink        = protocol.ReasonNoLink
	ReasonNotMember     = protocol.ReasonNotMember
	ReasonOtherEpoch    = protocol.ReasonOtherEpoch
	ReasonOldEstimate   = protocol.ReasonOldEstimate
	ReasonWrongLength   = protocol.ReasonWrongLength
	ReasonOldRound      = protocol.ReasonOldRound
	ReasonOldBlock      = protocol.ReasonOldBlock
	ReasonNoPublish     = protocol.ReasonNoPublish
	ReasonNoExchange    = protocol.ReasonNoExchange
	ReasonNoBase        = protocol.ReasonNoBase
	ReasonOldPass       = protocol.ReasonOldPass
	ReasonKnown         = protocol.ReasonKnown
	ReasonNotSpoken     = protocol.ReasonNotSpoken
	ReasonMalformed     = protocol.ReasonMalformed
	ReasonAborted       = protocol.ReasonAborted
	ReasonMixedByNobody = protocol.ReasonMixedByNobody
	ReasonGone          = protocol.ReasonGone
	ReasonPoison        = protocol.ReasonPoison
	ReasonDiverged      = protocol.ReasonDiverged
	ReasonJoining       = protocol.ReasonJoining
)

// NewRoster indexes a member list; slow lists the members that are known to be slow.
func NewRoster(members, slow []Peer) *Roster { return protocol.NewRoster(members, slow) }

// ParseEvent parses the result of an event's String method.
func ParseEvent(text string) (Event, error) { return protocol.ParseEvent(text) }

// Bulk calls [protocol.Bulk].
func Bulk(m Message) (seq uint64, bulk bool) { return protocol.Bulk(m) }
