package script

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
)

// taskVariables hold the number of a task of mpirun or srun.
var taskVariables = []string{"OMPI_COMM_WORLD_RANK", "PMIX_RANK", "PMI_RANK", "SLURM_PROCID"}

// explainLauncher warns if the script will take the other peers of a job for its ranks. An agent in a task above 0
// suggests a peer in each task. The agent cannot hide the variables itself, because a script may need them to find its
// data, or to form one peer from several tasks.
func (s *Supervisor) explainLauncher() {
	if slices.ContainsFunc(s.config.Command, func(word string) bool { return filepath.Base(word) == "alone.sh" }) {
		return
	}
	for _, name := range taskVariables {
		if task, _ := strconv.Atoi(os.Getenv(name)); task > 0 {
			s.say("trainer    %s is %d, so Lightning and accelerate may take the tasks for ranks; if each task is a peer, "+
				"start the script with alone.sh (docs/CLUSTERS.md)", name, task)
			return
		}
	}
}
