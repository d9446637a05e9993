package warning

import "slices"

// Agent returns the agent's warnings that have no number. They appear only in its own output.
func Agent() []Entry { return slices.Clone(agent) }

// Python returns the warnings that the Python package logs.
func Python() []Entry { return slices.Clone(python) }

var agent = []Entry{
	{
		"anyone who can connect may read and change the model", "The run has no key and no allow list.",
		"Create the run with --key, or set access.key_file.",
	},
	{
		"cannot keep training close to the common model",
		"Other peers have left, and this one could not save the model that it had in common with them.",
		"Free some space in checkpoint.dir.",
	},
	{
		"cannot announce this peer", "The agent could not tell the other members that it is alive.",
		"If this repeats, restart the agent.",
	},
	{
		"cannot look for peers in the local network", "The machine or container does not allow mDNS.",
		"Give the address of a member with --peer.",
	},
	{
		"cannot publish", "The agent could not send its figures to the other members' dashboards.",
		"If this repeats, restart the agent.",
	},
	{
		"cannot read the address book", "The file of network.address_book is damaged or unreadable.",
		"Delete the file, and give the address of a member with --peer.",
	},
	{
		"cannot record the HTTP address", "Other commands cannot find the running agent.",
		"Pass the printed address to starling status, doctor and invite.",
	},
	{
		"cannot sync: a power failure", "The file system cannot make a checkpoint durable.",
		"Put checkpoint.dir on a local disk.",
	},
	{
		"cannot write the address book", "After a restart, the peer will not remember the members.",
		"Set network.address_book to a writable file.",
	},
	{
		"enlarge it or set worker.memory", "The model does not fit in the shared memory.",
		"Enlarge that folder, set worker.memory, or use recipe trickle.",
	},
	{
		"has no locks", "A second agent could use the same checkpoint folder unnoticed.",
		"Give each agent its own checkpoint.dir.",
	},
	{
		"it differs from the invitation", "starling join kept a configuration with other settings.",
		"Move the file away, and join again.",
	},
	{
		"needs less than one model beside a training script",
		"The recipe keeps more copies of the model than fit in memory.",
		"Use recipe trickle, or lower the degree.",
	},
	{
		"old files stay in", "The agent cannot delete an old checkpoint.",
		"Close the program that reads it, or delete it.",
	},
	{
		"peer banned", "A peer sent too many invalid packets.",
		"Check that peer's release and machine. The ban ends by itself.",
	},
	{
		"the script's package has version", "The Python package and the agent are from different releases.",
		"Install starling-mesh, which has both, and start the script with its program.",
	},
	{
		"the file system has no permissions", "Other users of the machine can read the keys.",
		"Keep the keys on another disk.",
	},
	{
		"the invitation is for a built-in model", "starling join got a script, but the run trains a built-in model.",
		"Join without the script.",
	},
	{
		"answered at the start have left", "The run ended, or its peers became unreachable, while this peer joined.",
		"Take the final model from one of them. If they still run, use starling doctor.",
	},
	{
		"to save the last model", "The disk was full, so the final checkpoint has replaced an older one.",
		"Free some space before the next run.",
	},
	{
		"using the older", "The newest checkpoint is damaged or unreadable, so the command has read an earlier one.",
		"If you need the newer model, take it from another peer.",
	},
	{
		"no checkpoint is usable", "Every checkpoint is damaged or unreadable, so the peer starts without its model.",
		"If you can repair one, stop the peer, and rename it so that it is the only ckpt-* in its folder.",
	},
	{
		"does not weigh peers by", "The recipe or one of its options cannot weigh peers as train.balance asks.",
		"Use recipe auto without train.robust, or accept the recipe's own weights.",
	},
	{
		"the new number counts once", "The restarted script declares another number of samples than the first one did.",
		"Stop the agent and start it again.",
	},
	{
		"agrees on no schema", "A contact has an earlier release, or trains on no table.",
		"Upgrade that peer, or give it the same train.task.",
	},
	{
		"too many columns to agree on a schema", "The summary of the table does not fit in a message.",
		"Give all sites the same columns, classes and scale_by in train.task.",
	},
	{
		"the model came without its buffers",
		"The peer that sent the model has left, or runs an older version.",
		"Upgrade all peers. If the script draws buffers at random, set the same seed on all.",
	},
}

var python = []Entry{
	{
		"and all ranks take the model of rank 0", "The ranks of a process group start with different values.",
		"Seed all ranks alike. If they hold different layers, give these different names.",
	},
	{
		"as in a queue of samples",
		"Peers average a buffer that each step overwrites.",
		"Give it the policy keep on all peers, and start anew with --fresh.",
	},
	{
		"call starling.wrap or starling.session before it",
		"The loop takes all its steps, because it began before the script joined.",
		"Move that call above the loop.",
	},
	{
		"cannot be saved, and will start anew", "The state of a registered object cannot be serialised.",
		"Make its state_dict return only tensors and plain values.",
	},
	{
		"cannot keep the tensors of rank", "A rank ended before it received the final model.",
		"Call mesh.close() on all ranks.",
	},
	{
		"checkpoints do not hold the frozen base", "The script wrote to a tensor that it does not train.",
		"If its values change, give it the policy frozen.",
	},
	{
		"differ too much for BatchNorm",
		"Each peer trains with batch statistics that are far from the shared ones.",
		"Use GroupNorm or LayerNorm, or keep pretrained BatchNorm layers in eval mode.",
	},
	{
		"does not fit any more",
		"The script has changed an object since its state was saved, so the object starts anew.",
		"If that is not intended, undo the change.",
	},
	{
		"each step overwrites the average", "The script computes a parameter from a copy, or anew, so no average lasts.",
		"Register the optimizer that holds the master weights, or train the model's own parameters.",
	},
	{
		"exports will lack the tokenizer or processor", "Saving the tokenizer or processor failed.",
		"Save it in the script.",
	},
	{
		"give starling.epochs the loader that it reads",
		"The loop takes all its steps, because it reads another loader.",
		"Pass that loader to starling.epochs.",
	},
	{
		"this loop took no training step",
		"The last iterations of the loop trained nothing.",
		"Check whether the loop catches an exception and continues.",
	},
	{
		"has changed its shape, and is no longer averaged",
		"The script has resized a buffer.",
		"If peers must average it, give it its final shape before the script joins.",
	},
	{
		"each provide the package starling", "Two distributions have installed files into the same Python package.",
		"Uninstall both, and then install starling-mesh again.",
	},
	{
		"has not called mesh.close()", "A rank was still running when rank 0 left the run.",
		"Call mesh.close() on all ranks.",
	},
	{
		"leaving the training loop after step", "The agent is stopping, so the script ends in the middle of its loop.",
		"To run the code below the loop, break when mesh.stopped is set.",
	},
	{
		"so its steps count by their samples",
		"This host has a smaller batch than another, so several of its steps count as one.",
		"To let the peers share batches, make those equal. If the hosts have unequal numbers of GPUs, add --peers gpus.",
	},
	{
		"this loop trains alone on each host",
		"A plain loop takes steps before any trainer has attached.",
		"If it is the main training, add --loss to starling run, or make the changes that the message shows.",
	},
	{
		"the peers can divide at most some layers of",
		"Each peer computes all rows of that call, except in the layers that can be divided by themselves.",
		"The result is right. If the run is too slow, remove the cause that the message names, or add --loss.",
	},
	{
		"this peer trains on alone",
		"Its script does not do the same as those of the other peers, so their gradients do not fit its own.",
		"You get the speaker's result. To finish sooner, remove the cause that the message names.",
	},
	{
		"this peer pushes nothing to the hub",
		"Only the speaker uploads, and no peer does after a stop.",
		"Nothing is needed. A stopped run uploads when it is resumed and finishes.",
	},
	{
		"is outside the project, so only this peer writes there",
		"The trainer saves to a folder from which no files come back.",
		"To get the files, give the trainer a relative path.",
	},
	{
		"the length of this loop is unknown",
		"A loop with accelerate has no enclosing range, and the peers cannot divide its calls.",
		"Loop over a range of epochs. In a process group, --loss helps too.",
	},
	{
		"load_best_model_at_end has replaced",
		"Each peer's Trainer loaded its own best checkpoint, so the final models differ.",
		"Use the model of one peer, or turn the option off.",
	},
	{
		"this host's initial weights differ",
		"The script has loaded or drawn other weights than that of the first host, and has received those.",
		"Give all hosts the same revision of the model. If only a new layer differs, nothing is needed.",
	},
	{
		"this peer does not share its batches",
		"The peers cannot divide the batches of this script. They use the gain instead.",
		"Remove the cause that the message names, or set train.batches: whole.",
	},
	{
		"this run will not finish sooner",
		"The Trainer's optimizer allows neither shared batches nor the gain, so each peer takes all steps.",
		"Choose an optimizer that steps after the backward pass, at the rate that it is given.",
	},
	{
		"an optimizer trains parameters that the first step did not",
		"A script under --loss has begun to train a second model. The run ends, and each peer trains that one alone.",
		"Train each model in a command of its own.",
	},
	{
		"the peers' loops have skipped different batches",
		"A loop under --loss has skipped a batch because of one peer's rows. Each later step has rows of several batches.",
		"Remove such samples from the data set, or give them no weight in the loss.",
	},
	{
		"lr was edited to", "The restored scheduler overrides a new learning rate.",
		"To begin anew with that rate, use --fresh.",
	},
	{"no agent: this trains alone", "The script was started without Starling.", "Start it with starling run."},
	{
		"no step of this script has reached Starling",
		"The script took no step with the optimizer that starling.wrap returned.",
		"Wrap the optimizer that trains the model.",
	},
	{
		"num_workers differs", "The loader's stream resumes at an inexact position.",
		"Keep num_workers the same across restarts.",
	},
	{
		"the model cannot be read during a step", "The script has moved or freed a tensor, or the device has refused.",
		"Training continues, and the agent reads the model between steps.",
	},
	{
		"parameters go through the socket", "The script and the agent cannot share memory.",
		"Run both as the same user, in the same container.",
	},
	{
		"peers with equal seeds drew the same random numbers",
		"The first step used the same random numbers on all peers; later steps do not.",
		"If that step matters, seed the script with mesh.peer after joining.",
	},
	{
		"so it does not check that peers have the same one", "The agent is too old to compare frozen bases.",
		"Upgrade the agent.",
	},
	{
		"too old to weigh peers by their samples", "The script declares its samples, and the agent ignores them.",
		"Upgrade the agent.",
	},
	{
		"starling cannot", "A hook does not work with this version of Python or of a library, so a default applies.",
		"Upgrade Starling. The page on Python hooks lists the defaults.",
	},
	{
		"starling model export cannot write this model", "The model's save_pretrained failed.",
		"Save the model in the script.",
	},
	{
		"stays unused, because a process group is one peer", "Several ranks of one process group have an agent.",
		"To make each machine a peer, unset WORLD_SIZE and create no group across machines.",
	},
	{"the agent is back", "The script has attached to a restarted agent.", "No action is needed."},
	{"the agent is gone", "The agent has stopped or crashed, and the script trains alone.", "Start the agent again."},
	{
		"the agent has version", "The agent and the Python package are from different releases.",
		"Install starling-mesh, which has both, and start the script with its program.",
	},
	{
		"the checkpoint lacks the changes after the last step",
		"The script changed the model after training, and the agent did not receive the result.",
		"Save the model in the script.",
	},
	{
		"the data have", "The data lack some of the model's classes, so a peer may number the others differently.",
		"Number the classes by one list on all peers, and pass it as the fact labels.",
	},
	{
		"the data split differs from that before the restart", "Rows that are held out now were trained on.",
		"Give the split a seed, and start anew with --fresh.",
	},
	{
		"the fixed tensor", "A tensor that Starling does not copy differs from that with which the model was trained.",
		"If the script draws it at random, make it a buffer or set a seed. Otherwise give it the policy keep.",
	},
	{
		"this peer has left without the final model", "A rank of the process group failed.",
		"Correct that failure, and start the script again.",
	},
	{
		"the script did not receive the final model", "The script lost its agent while closing.",
		"Export the model from the agent's checkpoint, or from another peer.",
	},
	{
		"does not pass to a joining peer", "A registered dict or list is too large, or holds objects that cannot be sent.",
		"Keep only numbers, text and tensors in it, or take the script's result from a peer that has seen the whole run.",
	},
	{
		"this peer has missed the best checkpoint", "The peer was absent at that step, and has not received those weights.",
		"Take the files of another peer.",
	},
	{
		"of the run cannot be restored", "A part of the training state does not fit the objects of this script.",
		"Run the same script and library versions at every peer, or begin anew with --fresh.",
	},
	{
		"the non-persistent buffer",
		"The script made other values than those with which the model was trained, and got those.",
		"If each peer needs its own values, give the buffer the policy keep.",
	},
	{
		"the optimizer trains", "Some trained parameters are not in the model, so they are not averaged.",
		"Give Starling one module that holds all of them.",
	},
	{
		"the privacy accountant was not saved",
		"The script was killed, or its checkpoint has no accountant. Starling has added the missing steps.",
		"If the noise multiplier changed during those steps, compute epsilon yourself.",
	},
	{
		"the run has already finished these", "The checkpoint is at or beyond the end of the loop.",
		"Raise the number of steps, or begin anew with --fresh.",
	},
	{
		"the run is over", "The agent has ended the run, so the model does not change any more.",
		"To train further, raise the limit in train.stop and start again.",
	},
	{
		"the run's weights replace those that the script loaded",
		"A process group changed its weights between two trainings.",
		"Load the weights after joining.",
	},
	{
		"the script changed its weights since it last trained", "Other peers may bring the earlier model back.",
		"For an independent fold or trial, use --fresh and another --run.",
	},
	{
		"the script has reinitialised or replaced its weights", "Other peers bring the earlier model back.",
		"For an independent fold or trial, use --fresh and another --run.",
	},
	{
		"the steps since the last checkpoint were not saved",
		"The agent or a rank ended before the last checkpoint was written.",
		"Start the script again; it resumes from the checkpoint before.",
	},
	{
		"the weights resume at step", "A scheduler, an optimizer or an average has lost its state in a restart.",
		"Add the line that the message shows.",
	},
	{
		"this fit takes all its steps", "Starling cannot move the epochs or the learning rate of this Keras model.",
		"Pass steps_per_epoch if the data have no length. Otherwise use train.goal: better.",
	},
	{
		"this model continues from the earlier model",
		"The script built a second model, and it received the run's weights.",
		"To start anew, use --fresh.",
	},
	{
		"was edited:", "An optimizer setting was edited since the checkpoint, and the new value applies.",
		"If that is not intended, undo the edit.",
	},
	{
		"what was saved beside the parameters cannot be read",
		"The saved optimizer and other state are damaged, or from another library version, and start anew.",
		"To keep them, return to the version that saved them.",
	},
}
