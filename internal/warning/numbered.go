package warning

var configuration = []Entry{
	{"W001", "The recipe does not read an option that is set.", "Remove the option."},
	{"W002", "The graph has parts that are not connected, so they never agree.", "Choose another graph, or add edges."},
	{
		"W003", "With mix fresh, the model forgets data that only slow peers have.",
		"Use mix latest, unless all peers have similar data.",
	},
	{
		"W004", "With this value of train.late, recipe backup never mixes a peer that is always slow.",
		"Use late skip, mix latest or recipe dybw.",
	},
	{"W005", "With late carry, all peers wait for a slow peer once per cycle.", "Use late skip."},
	{
		"W006", "The quorum is every neighbour, so the slowest one sets the pace.",
		"Lower the quorum, or raise the degree.",
	},
	{"W007", "A momentum of 0.9 or more diverges with stragglers.", "Use 0.5 or less."},
	{
		"W008", "A part of pulse is disabled, which is slower or loses slow peers' data.",
		"Leave train.pulse out, except in an ablation study.",
	},
	{"W009", "With a budget, peers that take more steps bias the model towards their data.", "Set train.normalise."},
	{
		"W010", "With rate_cap 1, fast peers bias the model towards their data.",
		"Leave it out, unless all peers are equally fast.",
	},
	{"W011", "A sparse codec makes honest peers look distant to the robust rule.", "Use codec int8."},
	{
		"W012", "Under dssp, max_skip is below gap_max, so a slow peer limits all others.",
		"Raise max_skip to gap_max, or use share speed.",
	},
	{"W013", "Momentum with swift diverges if messages take longer than blocks.", "Leave it out, or use recipe pulse."},
	{"W014", "With this rate_cap, a slow peer moves by many steps at once and may diverge.", "Leave rate_cap out."},
	{"W015", "Recipe pulse with codec slim misses its target if a peer is slow.", "Use codec int8."},
	{
		"W016", "A comma inside a number splits it into two values of a sweep.",
		"Write numbers without commas, and a space after each comma between values.",
	},
	{
		"W017", "The members take the graph's named vertices in an order that is not evident.",
		"List the names in topology.vertices.",
	},
}

var running = []Entry{
	{
		"W101", "The topology does not fit the number of members.",
		"Start the missing members, or change topology.graph.",
	},
	{"W102", "The evaluation failed.", "Check the held-out data of train.task."},
	{
		"W103", "The peer is connected to no other, and trains alone.",
		"Start another peer of the same run. If one is running, run starling doctor.",
	},
	{
		"W104", "Training stalled or diverged.",
		"After a divergence, lower the learning rate. To restart a stalled script, set worker.timeout.",
	},
	{
		"W105", "Another peer has different settings, or a release that lacks one.",
		"Give all peers the same train section and release, unless this is intended.",
	},
	{"W106", "Two agents use the same identity key.", "Delete the copy of the key, and start that agent again."},
	{
		"W107", "The robust rule has too few neighbours, so none is mixed.",
		"Raise the degree, or lower train.attackers.",
	},
	{"W108", "A figure of mesh.log was dropped.", "Log fewer figures, or give them shorter names."},
	{"W109", "Announced members are unreachable.", "Run starling doctor. If they are forged, set access.key_file."},
	{"W110", "The last checkpoint failed.", "Free some disk space, or change checkpoint.dir."},
	{"W115", "Another peer's weights are outliers.", "Check that peer's data and settings, or set train.robust."},
	{"W120", "Other peers have left, and their data no longer count.", "Start them again, or stop this peer."},
	{"W121", "Two peers train on the same batches.", "Use starling.shard(dataset), or seed the script with mesh.peer."},
	{"W122", "Peers split their data differently.", "Use the same seed for the split on all peers."},
	{"W123", "The script trains in bursts, and an agent of an earlier release loses progress.", "Upgrade all peers."},
	{"W124", "A link to another peer cannot be opened.", "Run starling doctor on that peer."},
	{"W125", "The table may have a problem.", "Read the peer's output at start-up, and check the table."},
	{
		"W126", "The others leave the peer out of most averages, so its data hardly count.",
		"If the peer is only slow, use a recipe that also averages with slow peers, such as auto.",
	},
	{"W127", "The script's loss is NaN or infinite.", "Check the script's data, or lower its learning rate."},
	{
		"W130", "Peers train for different numbers of steps.",
		"Give all peers the same number of steps, or the same epochs, rows and batch size.",
	},
	{"W131", "The peers' learning rates differ widely.", "Give all peers the same rate, and a schedule by steps."},
	{"W132", "Another peer reports an implausible step.", "If its report is true, restart the peer that warns."},
	{
		"W133", "Some peers have not confirmed the final model. They have failed, or may have ended with another.",
		"Compare the peers' lines that begin with final, and export the model that is the average of most peers.",
	},
	{
		"W134", "Under recipe coded, two peers computed different updates from one partition.",
		"Give all peers the same data, with their rows in the same order.",
	},
	{
		"W135", "Under recipe coded, an update was far larger than the model, and was clamped.",
		"Scale the columns and the label, lower the learning rate, or use recipe dpsgd.",
	},
	{
		"W136", "The final model lacks the training of some of the run's steps.",
		"Run the same command again, which trains those steps.",
	},
	{
		"W137", "A peer computes other results than the others, or reads other data. Its gradients no longer count.",
		"Correct what the message names, and start that peer again. If the summary names spoiled steps, train anew.",
	},
	{
		"W140", "Another peer has trained a model that began from other initial weights, so the two are not averaged.",
		"Stop all peers of the model that you give up, and start each with --fresh, which keeps its checkpoints.",
	},
	{"W141", "The peer waits for the run's model, and no other peer can send it.", "Start a peer that has the model."},
}
