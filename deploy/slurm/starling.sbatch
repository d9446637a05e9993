#!/bin/bash
# Runs one agent per task, up to ten on a node. Submit it from a folder on a shared file system that holds agent.yaml,
# run.key and alone.sh. See docs/CLUSTERS.md.
#
#   sbatch starling.sbatch                    trains the task in agent.yaml
#   sbatch starling.sbatch python3 train.py   runs a training script

#SBATCH --job-name=starling
#SBATCH --nodes=4
#SBATCH --ntasks-per-node=1
#SBATCH --cpus-per-task=2
#SBATCH --time=4:00:00
#SBATCH --signal=B:USR1@180
#SBATCH --requeue
#SBATCH --open-mode=append

set -euo pipefail
export SLURM_TIME_FORMAT=standard

command=up
if (($# > 0)); then
  command="exec"
  set -- bash alone.sh "$@"
fi

# A port is this prefix followed by the task's index on its node, so jobs that share a node rarely collide.
export PORT_PREFIX=$((2000 + SLURM_JOB_ID % 1000))
peers=$(scontrol show hostnames "$SLURM_JOB_NODELIST" | sed "s/\$/:${PORT_PREFIX}0/" | paste -sd,)

for ((task = 0; task < SLURM_NTASKS; task++)); do
  mkdir -p "peers/$task"
done
touch peers/started

# Slurm sends USR1 before the time limit. A requeue alone would leave the agents only KillWait to save, so the script
# stops them first.
requeue() {
  scancel --signal=TERM "$SLURM_JOB_ID"
  wait
  scontrol requeue "$SLURM_JOB_ID"
  exit
}
trap requeue USR1

# Each agent substitutes the variables of its own task. srun runs in the background because bash delays a trap until
# the foreground command ends.
srun --label --kill-on-bad-exit=0 --cpus-per-task="${SLURM_CPUS_PER_TASK:-1}" \
  starling "$command" -f agent.yaml -f - --peer "$peers" -- "$@" <<'YAML' &
name: task-${SLURM_PROCID}
identity:
  key_file: peers/${SLURM_PROCID}/agent.key
access:
  key_file: run.key
network:
  listen:
    - /ip4/0.0.0.0/tcp/${PORT_PREFIX}${SLURM_LOCALID}
    - /ip4/0.0.0.0/udp/${PORT_PREFIX}${SLURM_LOCALID}/quic-v1
  discovery: {mdns: false}
worker:
  # Many shared file systems cannot hold a socket.
  socket: ${TMPDIR:-/tmp}/starling-${SLURM_JOB_ID}-${SLURM_PROCID}.sock
checkpoint:
  dir: peers/${SLURM_PROCID}/checkpoints
observe:
  http: 127.0.0.1:0
YAML
status=0
wait $! || status=$?

# A script writes through the links of alone.sh if its output existed before. Datasets are too large to search deeper.
changed=$(find . -maxdepth 3 \( -path ./peers -o -name '.?*' -o -name __pycache__ \) -prune -o \
  -type f -newer peers/started ! -name 'slurm-*.out' -print | head) || true
if [[ $command == exec && -n $changed ]]; then
  echo "These files are shared by all peers and changed during the job. If they are outputs, name them in PEER_OUTPUTS:"
  echo "$changed"
fi

# In a partition with GraceTime, pre-emption first stops only the agents. They exit with 0, and Slurm would record
# the job as completed.
if [[ $(scontrol show job "$SLURM_JOB_ID") =~ PreemptTime=[0-9] ]]; then
  scontrol requeue "$SLURM_JOB_ID"
fi
exit "$status"
