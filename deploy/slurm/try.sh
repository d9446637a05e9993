#!/bin/bash
# Tests starling.sbatch on a Slurm cluster of three nodes on this machine. Run it as root:
#
#   deploy/slurm/try.sh bin/starling [COMMAND...]
#
# COMMAND is a training script for the job. The test needs the Debian packages slurmctld, slurmd, slurm-client, munge
# and iproute2. It runs in its own network, mount and PID namespaces, so the kernel ends every daemon when it exits.
set -euo pipefail

if (($# == 0 || EUID != 0)); then
  echo "usage, as root: $0 STARLING [COMMAND...]" >&2
  exit 2
fi
if (($$ != 1)); then
  exec unshare --net --mount --uts --ipc --pid --mount-proc --kill-child "$0" "$@"
fi

work=/run/trial
nodes=(n1 n2 n3)
tasks=(0 1 2 3 4 5)
export SLURM_CONF=$work/slurm.conf PATH=$work/bin:$PATH:/usr/sbin

fail() {
  tail -n 40 "$work"/*.log "$work"/job/*.out >&2 || true
  echo "FAIL: $*" >&2
  exit 1
}

await() { # description command...
  local deadline=$((SECONDS + 180))
  until "${@:2}"; do
    ((SECONDS < deadline)) || fail "timed out: $1"
    sleep 0.5
  done
}

user() { setpriv --reuid=nobody --regid=nogroup --clear-groups "$@"; }

prepare_files() { # starling
  mount -t tmpfs -o mode=755 tmpfs /run
  mount -t tmpfs tmpfs /sys/fs/cgroup # keeps slurmd out of the machine's cgroups
  mkdir -p "$work"/{bin,state,job} /run/munge
  install "$1" "$work/bin/starling"
  install -m 644 "$(dirname "$0")"/{starling.sbatch,alone.sh} "$work/job"
  chown nobody "$work/job"
  cd "$work/job"
  printf '127.0.0.1 localhost\n192.0.2.100 head\n' >"$work/hosts"
  mount --bind "$work/hosts" /etc/hosts
  echo 'nameserver 127.0.0.1' >"$work/resolv.conf"
  mount --bind "$work/resolv.conf" /etc/resolv.conf
  echo 'CgroupPlugin=cgroup/v1' >"$work/cgroup.conf"
  cat >"$SLURM_CONF" <<CONF
ClusterName=trial
SlurmctldHost=head
StateSaveLocation=$work/state
SlurmdSpoolDir=$work/spool-%n
SlurmdPidFile=$work/%n.pid
SlurmdParameters=config_overrides
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
MailProg=/bin/true
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU
PreemptType=preempt/partition_prio
PreemptMode=REQUEUE
# A requeued job waits for its credential to expire, by default two minutes.
AuthInfo=cred_expire=10
SchedulerParameters=sched_interval=2,bf_interval=2
NodeName=n[1-3] CPUs=4
PartitionName=low Nodes=ALL PriorityTier=1 Default=YES
PartitionName=grace Nodes=ALL PriorityTier=1 GraceTime=20
PartitionName=high Nodes=ALL PriorityTier=2 PreemptMode=OFF
CONF
}

start_cluster() {
  hostname head
  ip link set lo up
  ip link add switch type bridge
  ip address add 192.0.2.100/24 dev switch
  ip link set switch up
  local node
  for node in "${nodes[@]}"; do
    echo "192.0.2.${node#n} $node" >>"$work/hosts"
    ip netns add "$node"
    ip link add "$node" up master switch type veth peer name eth0 netns "$node"
    ip -n "$node" address add "192.0.2.${node#n}/24" dev eth0
    ip -n "$node" link set eth0 up
    ip -n "$node" link set lo up
  done
  (umask 077 && head -c 128 /dev/urandom >"$work/munge.key")
  munged --key-file="$work/munge.key" --log-file="$work/munge.log" --seed-file="$work/munge.seed"
  slurmctld -D &>"$work/slurmctld.log" &
  for node in "${nodes[@]}"; do
    nsenter --net="/run/netns/$node" unshare --uts sh -c "hostname $node && exec slurmd -D" &>"$work/$node.log" &
  done
  await "idle nodes" idle
}

idle() { [[ $(sinfo -h -p low -t idle -o %D) == "${#nodes[@]}" ]]; }
state_is() { [[ $(squeue -h -t all -j "$job" -o %T) == "$1" ]]; }

# lines prints the lines of a task's output that match a pattern.
lines() { sed -n "s/^$1: //p" "slurm-$job.out" 2>/dev/null | grep -E "$2" || true; }

# meshed succeeds when each agent has started that many times and trains with neighbours among all the others.
meshed() {
  local task started address node
  for task in "${tasks[@]}"; do
    started=$(lines "$task" '^status +http')
    [[ $(grep -c . <<<"$started") == "$1" ]] || return 1
    address=$(grep -oE '127\.0\.0\.1:[0-9]+' <<<"$started" | tail -n 1)
    node=${nodes[task / 2]}
    nsenter --net="/run/netns/$node" starling status "$address" --json >"$work/status.json" || return 1
    [[ $(grep -oE '"status": ?"(training|straggling|member)"' "$work/status.json" | wc -l) -gt ${#tasks[@]} ]] || return 1
    grep -qE '"neighbour": ?true' "$work/status.json" || return 1
  done
}

submit() { # sbatch options
  starts=1
  job=$(user sbatch --parsable --nodes=3 --ntasks-per-node=2 "$@" starling.sbatch "${script[@]}")
  await "the agents of job $job to connect" meshed 1
}

# resumes checks that each agent starts again, with its identity, from the step at which it was stopped.
resumes() { # description
  local task saved resumed steps=()
  await "a restart after $1" meshed $((++starts))
  for task in "${tasks[@]}"; do
    saved=$(lines "$task" '^done +stopped at step' | awk -v n=$((starts - 1)) 'NR == n { print $5 }')
    resumed=$(lines "$task" '^resumed ' | awk 'END { print $5 + 0 }')
    [[ $saved == "$resumed" && $saved -gt 0 ]] || fail "$1: task $task stopped at step '$saved', resumed at $resumed"
    [[ $(lines "$task" '^run ' | sort -u | wc -l) == 1 ]] || fail "$1: task $task changed its identity"
    steps+=("$saved")
  done
  echo "ok  $1: saved and resumed at steps ${steps[*]}"
}

preempt() { user sbatch --quiet --partition=high --nodes=3 --exclusive --output=/dev/null --wrap 'sleep 1'; }

cancel() {
  scancel "$job"
  await "job $job to be cancelled" state_is CANCELLED
  await "idle nodes" idle
  [[ $(grep -cE ': done +stopped' "slurm-$job.out") == $((starts * ${#tasks[@]})) ]] || fail "scancel lost a checkpoint"
  state_is CANCELLED || fail "job $job was requeued after scancel"
  echo "ok  scancel: saved and not requeued"
}

script=("${@:2}")
prepare_files "$1"
start_cluster
slurmctld -V
user starling init trial --key run.key &>/dev/null
# Without periodic checkpoints, an agent can only resume from the one that it saved when it was stopped.
export STARLING_CHECKPOINT__EVERY=1h STARLING_WORKER__COMPUTE__STEP=20ms
# With a common clock, the last line of an agent would give the run's step, and not that of its checkpoint.
export STARLING_TRAIN__GOAL=better

submit
scontrol requeue "$job"
resumes "scontrol requeue"
preempt
resumes "pre-emption"
scontrol update JobId="$job" TimeLimit=3 # within the 180 s of --signal
await "the signal before the time limit" state_is PENDING
scontrol update JobId="$job" TimeLimit=60
resumes "time limit"
cancel

# This job ends by itself, which must not requeue it although it was once pre-empted.
last=$(lines 0 '^done ' | awk 'END { print $5 }')
STARLING_TRAIN__STOP__STEPS=$((last + 1500)) submit --partition=grace
preempt
resumes "pre-emption with GraceTime"
await "job $job to complete" state_is COMPLETED
[[ $(grep -cE ': done +reached the step' "slurm-$job.out") == "${#tasks[@]}" ]] || fail "an agent did not reach train.stop.steps"
echo "ok  train.stop.steps: the job completed"
