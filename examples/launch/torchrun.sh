#!/bin/sh
# Trains under PyTorch's torchrun, on NODES processes on this machine (4 by default):
#
#   examples/launch/torchrun.sh JOB.toml [key=value ...]
#
# For several machines, run it on each of them with cluster.secret_file=FILE, NODES=1 and
# TORCHRUN="torchrun --nnodes M --node_rank I --master_addr HOST --master_port PORT". torchrun stops
# all of its processes when one fails, so it should start only one.
# shellcheck disable=SC2086
exec ${TORCHRUN:-torchrun} --no_python --nproc_per_node "${NODES:-4}" hemiola train "$@"
