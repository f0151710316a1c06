#!/bin/bash
# Trains on the nodes that Slurm gives: sbatch examples/launch/slurm.sbatch JOB.toml [key=value ...]
# On several machines add cluster.secret_file=FILE, a file in your home that only you can read.
#SBATCH --job-name=hemiola
#SBATCH --ntasks=4
#SBATCH --output=hemiola-%j.log
#SBATCH --time=1-00:00:00
# A minute before the time is up, and with `scancel --signal=TERM`, all tasks are asked to leave: the
# run shuts down gracefully, with summary and model as they stand.
#SBATCH --signal=TERM@60
# A machine or a task that fails must not take the others with it: they go on without it.
#SBATCH --no-kill

exec srun --no-kill --kill-on-bad-exit=0 hemiola train "$@"
