#!/bin/bash
# Runs a Python script on the nodes that Slurm gives:
#
#   sbatch --ntasks=4 examples/launch/python-slurm.sbatch train.py [ARGUMENT ...]
#
# Submit it from a folder that all machines share. It holds the secret and the membership, so the
# job survives the loss of any task. If the first machine fails, this script fails with it.
#SBATCH --job-name=hemiola
#SBATCH --ntasks=4
#SBATCH --output=hemiola-%j.log
#SBATCH --time=1-00:00:00
# One minute before the time limit, the run shuts down gracefully and writes a checkpoint.
#SBATCH --signal=TERM@60
#SBATCH --no-kill
set -e

mkdir -p .hemiola
secret=$PWD/.hemiola/secret-$SLURM_JOB_ID
(umask 077 && head -c 32 /dev/urandom | base64 > "$secret")
trap 'rm -f "$secret"' EXIT

shared="cluster.membership_dir=$PWD/.hemiola cluster.secret_file=$secret"
export HEMIOLA_SETTINGS="$shared $HEMIOLA_SETTINGS"
# Results are only the same bit by bit if all nodes compute with the same number of threads.
export OMP_NUM_THREADS=${OMP_NUM_THREADS:-${SLURM_CPUS_PER_TASK:-1}}
srun --no-kill --kill-on-bad-exit=0 "${PYTHON:-python}" "$@"
