#!/bin/sh
# Trains under Open MPI's mpirun, on NODES processes in total (4 by default):
#
#   examples/launch/mpirun.sh JOB.toml [key=value ...]
#
# For several machines, set MPIRUN="mpirun --hostfile FILE" and pass cluster.secret_file=FILE. Also
# pass --rendezvous tcp:HOST:PORT, because Open MPI does not tell the processes where rank 0 is.
# shellcheck disable=SC2086
exec ${MPIRUN:-mpirun} -n "${NODES:-4}" hemiola train "$@"
