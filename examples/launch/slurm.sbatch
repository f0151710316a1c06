#!/bin/bash
# Runs `hemiola run` or `hemiola train` on the machines that Slurm gives, with one task for each:
#
#   sbatch --nodes=4 --gpus-per-node=8 examples/launch/slurm.sbatch run -n gpu python train.py
#   sbatch --nodes=4 examples/launch/slurm.sbatch train job.toml
#
# Submit it from a shared folder, because a requeued job may get another first machine.
#SBATCH --job-name=hemiola --time=1-00:00:00
#SBATCH --requeue --open-mode=append
# One minute before the time limit, the run stops with a checkpoint.
#SBATCH --signal=TERM@60

# Settings go before the program of `run`, but after the file of `train`.
[[ $1 = train ]] && words=2 || words=1
# A requeued job keeps its id, and therefore its run. A new submission begins a new one.
srun --no-kill --kill-on-bad-exit=0 hemiola "${@:1:words}" \
  --out="runs/slurm-$SLURM_JOB_ID" --resume=auto cluster.patience_s=60 "${@:words+1}"
code=$?

# The run is unfinished (75, 130), or a task was killed (137).
if [[ $code =~ ^(75|130|137)$ && ${SLURM_RESTART_COUNT:-0} -lt 20 ]]; then
  scontrol requeue "$SLURM_JOB_ID"
fi
exit $code
