package node

import (
	"fmt"

	"github.com/starling-ml/starling/consensus"
)

// apply executes an effect. During shutdown it starts no block and no checkpoint. It must not step the machine.
func (l *loop) apply(effect consensus.Effect) {
	switch e := effect.(type) {
	case consensus.FetchState:
		l.startFetch(e)
	case consensus.FetchBuffers:
		l.fetchBuffers(e)
	case consensus.Train:
		if l.trains() {
			if l.beginBlock(e); l.scores != nil {
				l.evaluator.shared = e.Params
			}
		}
	case consensus.Access:
		l.access(e)
	case consensus.CancelTrain:
		l.worker.Cancel(e.Block)
	case consensus.CutTrain:
		l.worker.Cut(e.Block)
	case consensus.Send:
		if estimate, ok := e.Message.(consensus.Estimate); ok {
			l.frameBytes = int64(l.wireFormat().SizeOf(estimate))
		}
		l.mesh.Send(e.To, e.Message, e.Replace)
	case consensus.Save:
		l.onSaveDue()
	case consensus.Expel:
		l.expel(e)
	case consensus.Diverged:
		l.onDiverged(e)
	case consensus.Alone:
		l.onAlone(e)
	case consensus.Met:
		l.onMet(e)
	case consensus.Stranded:
		l.onStranded()
	case consensus.Halt:
		l.onHalt(e)
	case consensus.Holding:
		l.report.Holding(e)
	case consensus.Discrepancy:
		l.report.Discrepancy(e)
	case consensus.Agreed:
		l.report.Agreed(l.ID(), l.machine.Final(), l.machine.Unconfirmed())
		l.confirmSpeaker()
	case consensus.Fetched:
		l.report.Fetching(e, l.machine.Round(), l.machine.Steps())
	case consensus.Connect: // onFetchResult opens the links, because that steps the machine
	case consensus.Published, consensus.Mixed, consensus.Lost, consensus.Straggling, consensus.Leased, consensus.Pass,
		consensus.Averaging, consensus.Averaged, consensus.Ended, consensus.Ignored:
	default:
		panic(fmt.Sprintf("node: unknown effect %T", effect))
	}
}
