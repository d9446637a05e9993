package observe

import (
	"cmp"
	"fmt"

	"github.com/starling-ml/starling/consensus"
)

// FromEffect converts an effect of the core to an event body. It returns nil for effects that request work from the
// driver, or report that nothing happened. took is the duration of the Step call that returned the effect, and is
// recorded as the duration of a mix.
func FromEffect(effect consensus.Effect, took consensus.Duration) Body {
	switch e := effect.(type) {
	case consensus.Published:
		if e.Skipped {
			return nil // nothing was sent
		}
		return Publish{
			Round: e.Round, Seq: e.Seq, Steps: e.Steps, Codec: cmp.Or(string(e.Codec), "float32"), To: e.To, Mid: e.MidBlock,
			Bytes: int64(e.Bytes),
		}
	case consensus.Mixed:
		return fromMixed(e, took)
	case consensus.Lost:
		return Lost{Round: e.Round, Steps: e.Steps, Reason: e.Reason}
	case consensus.Straggling:
		return Straggler{Peer: string(e.Peer), Ratio: Number(e.Ratio), On: e.On}
	case consensus.Leased:
		return Shard{Pass: e.Pass, Shard: e.Shard, Sample: e.Sample, End: string(e.End)}
	case consensus.Pass:
		return Pass{Number: e.Number, Done: e.Done, Of: e.Of}
	case consensus.Expel:
		return FrameReject{Peer: string(e.Peer), Reason: e.Reason, Detail: DescribeRejection(e)}
	case consensus.Diverged:
		return Warn{ID: "W104", Text: fmt.Sprintf("step %d: %s", e.Steps, e.What), Count: 1}
	case consensus.Train, consensus.CancelTrain, consensus.CutTrain, consensus.Send, consensus.Save, consensus.Ignored:
		return nil
	}
	return nil // an effect that has no event yet
}

// DescribeRejection describes why an estimate was rejected.
func DescribeRejection(e consensus.Expel) string {
	if e.Reason == consensus.NotFinite {
		return fmt.Sprintf("estimate %d has a value that is not finite", e.Seq)
	}
	return fmt.Sprintf("estimate %d has a parameter of %.3g, and the largest here is %.3g", e.Seq, e.Value, e.Usual)
}

func fromMixed(e consensus.Mixed, took consensus.Duration) Mix {
	m := Mix{
		Round: e.Round, Mid: e.MidBlock, Waited: Seconds(e.Waited), WaitedFor: string(e.WaitedFor),
		Took: Seconds(took), Distance: Number(e.Distance),
		Used:      make([]Used, 0, len(e.Used)),
		Missing:   make([]string, 0, len(e.Missing)),
		Influence: make(map[string]Number, len(e.Influence)),
	}
	for _, s := range e.Used {
		m.Used = append(m.Used, Used{
			Peer: string(s.Peer), Round: s.Round, Seq: s.Seq, Age: Seconds(s.Age),
			Staleness: s.Staleness, Weight: Number(s.Weight), Fresh: s.Fresh,
		})
	}
	for _, peer := range e.Missing {
		m.Missing = append(m.Missing, string(peer))
	}
	for _, share := range e.Influence {
		m.Influence[string(share.Peer)] = Number(share.Value)
	}
	return m
}
