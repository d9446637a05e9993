#!/bin/bash
# Runs the script of one task of srun or mpirun as if it were alone. See docs/CLUSTERS.md.
#
#   srun starling exec -- bash alone.sh python3 train.py
#
# The script gets the task's number in PEER_INDEX, and runs in peers/PEER_INDEX/work.
set -euo pipefail
shopt -s dotglob nullglob

# Each peer has its own files and folders with these names, even if the current folder has them too.
outputs="checkpoints lightning_logs logs mlruns output outputs results runs trainer_output wandb ${PEER_OUTPUTS-}"

# Under mpirun in a Slurm job, SLURM_PROCID is not the number of the task.
export PEER_INDEX=${PEER_INDEX:-${OMPI_COMM_WORLD_RANK:-${PMIX_RANK:-${PMI_RANK:-${SLURM_PROCID-}}}}}
if (($# == 0)) || [[ ! $PEER_INDEX =~ ^[0-9]+$ ]]; then
  echo "usage, under srun or mpirun, or with a number in PEER_INDEX: $0 COMMAND..." >&2
  exit 2
fi

# Lightning, accelerate and other libraries take the tasks for the ranks of one process group. Some test one variable
# and then require the others, so the job's ID goes too.
for name in "${!SLURM_@}" "${!OMPI_COMM_WORLD_@}" "${!MV2_COMM_WORLD_@}" "${!MPI_LOCAL@}" "${!PMI_@}" "${!PMIX_@}"; do
  case $name in
    SLURM_CONF | SLURM_CPUS_* | SLURM_SUBMIT_DIR | SLURM_TMPDIR) ;;
    *) unset "$name" ;;
  esac
done
unset RANK LOCAL_RANK NODE_RANK WORLD_SIZE LOCAL_WORLD_SIZE MASTER_ADDR MASTER_PORT

# Links keep the relative paths of code and data valid. The links of an earlier start may be outdated.
shared=$PWD work=peers/$PEER_INDEX/work
mkdir -p "$work"
for link in "$work"/*; do
  if [[ -L $link && $(readlink "$link") == "$shared/${link##*/}" ]]; then
    rm "$link"
  fi
done
for name in *; do
  if [[ " peers $outputs " != *" $name "* && $name != slurm-*.out && ! -e $work/$name ]]; then
    ln -sf "$shared/$name" "$work"
  fi
done
cd "$work"
exec "$@"
