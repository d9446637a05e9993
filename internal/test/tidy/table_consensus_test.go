package tidy

var consensusRules = map[string]importRule{
	"consensus": {
		may: []string{
			"consensus/protocol", "consensus/recipe", "consensus/shard", "consensus/internal/engine", "topology",
			"consensus/internal/exchange", "consensus/fragment",
		},
		why:  "the core is a function of state, time and event, shared by the simulator and the node",
		pure: true,
	},
	"consensus/lifecycle": {
		may: []string{
			"consensus", "consensus/protocol", "consensus/retention", "consensus/job", "consensus/fragment", "vec",
			"consensus/lineage", "consensus/internal/health",
		},
		why:  "joining and ending use only the public interface of a recipe's machine",
		pure: true,
	},
	"consensus/protocol": {
		may:  []string{"vec", "topology"},
		why:  "every part of the core uses these types, so they depend on none of them",
		pure: true,
	},
	"consensus/internal/ledger": {
		may:  []string{"consensus/protocol", "vec"},
		why:  "running sums concern one link and need no machine",
		pure: true,
	},
	"consensus/internal/health": {
		may:  []string{"consensus/protocol", "vec"},
		why:  "both machines share the limits for divergence and stragglers",
		pure: true,
	},
	"consensus/fragment": {
		may:  []string{"consensus/protocol", "consensus/internal/health", "vec"},
		why:  "the store knows where parameters are, and nothing of peers or time",
		pure: true,
	},
	"internal/batches/audit":    {pure: true, may: []string{"vec", "internal/seed"}, why: "a comparison knows no peers"},
	"internal/batches/gradient": {pure: true, may: []string{"vec", "internal/floats"}, why: "a code knows no peers"},
	"internal/batches/stepcost": {
		pure: true,
		may:  []string{"consensus/protocol", "consensus/shard", "internal/batches/gradient"},
		why:  "agents and estimates use one model",
	},
	"internal/batches/summing": {
		pure: true,
		may: []string{
			"consensus/protocol", "consensus/shard", "train", "vec", "internal/seed", "internal/floats",
			"internal/batches/audit", "internal/batches/gradient", "internal/batches/stepcost",
		},
		why: "both drivers run it beside the lifecycle",
	},
	"consensus/internal/exchange": {
		may: []string{
			"consensus/protocol", "consensus/fragment", "consensus/internal/health", "vec", "internal/seed",
		},
		why:  "it knows neither the engine nor any recipe",
		pure: true,
	},
	"consensus/retention": {
		may:  []string{"consensus/protocol", "consensus/fragment", "vec"},
		why:  "anchoring is arithmetic on estimates and needs no machine",
		pure: true,
	},
	"consensus/job": {
		may:  []string{"consensus/protocol", "consensus/internal/health", "vec", "internal/seed"},
		why:  "the run's clock and the gain are arithmetic on reports and need no machine",
		pure: true,
	},
	"consensus/lineage": {
		may:  []string{"consensus/internal/health", "consensus/protocol"},
		why:  "comparing two models is arithmetic on reports, which donors and simulations share with the lifecycle",
		pure: true,
	},
	"consensus/codec": {
		may:  []string{"consensus/protocol", "vec", "internal/seed"},
		why:  "compression concerns one link and needs no machine",
		pure: true,
	},
	"consensus/shard": {
		may:  []string{"consensus/protocol", "vec", "internal/seed"},
		why:  "dividing data is independent of how estimates are mixed",
		pure: true,
	},
	"consensus/internal/engine": {
		may: []string{
			"consensus/protocol", "consensus/codec", "consensus/shard", "consensus/internal/health", "vec", "topology",
		},
		why:  "the engine knows no recipe and no policy",
		pure: true,
	},
	"consensus/internal/policy": {
		may:  []string{"consensus/protocol", "consensus/internal/engine", "topology"},
		why:  "shared policies know no recipe",
		pure: true,
	},
	"consensus/internal/coding": {
		may:  []string{"consensus/protocol", "consensus/internal/engine", "consensus/fragment", "vec"},
		why:  "gradient coding is a policy of the engine",
		pure: true,
	},
	"consensus/recipe": {
		may: []string{
			"consensus/protocol", "consensus/codec", "consensus/internal/health",
			"consensus/internal/engine", "consensus/internal/policy", "consensus/internal/ledger",
			"consensus/internal/coding", "consensus/shard", "vec", "topology", "internal/seed",
		},
		why:  "a recipe combines policies and does not construct machines",
		pure: true,
	},
	"consensus/internal/fixture": {
		may:  []string{"consensus/protocol", "topology", "internal/seed"},
		why:  "the tests of every package of the core import it",
		pure: true,
	},
}
