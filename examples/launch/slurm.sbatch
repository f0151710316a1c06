#!/bin/bash
# Trains on the nodes that Slurm gives: sbatch examples/launch/slurm.sbatch JOB.toml [key=value ...]
# On several machines add cluster.secret_file=FILE, a file in your home that only you can read.
#SBATCH --job-name=hemiola
#SBATCH --ntasks=4
#SBATCH --output=hemiola-%j.log
#SBATCH --time=1-00:00:00
# One minute before the time limit, or on `scancel --signal=TERM`, the run shuts down gracefully and
# saves its summary and the current model.
#SBATCH --signal=TERM@60
# When a machine or a task fails, Slurm must let the others continue.
#SBATCH --no-kill

exec srun --no-kill --kill-on-bad-exit=0 hemiola train "$@"
