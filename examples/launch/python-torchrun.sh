#!/bin/sh
# Runs a Python script under torchrun. Start it on each machine, in a folder that all of them share:
#
#   (umask 077 && openssl rand -hex 32 > secret)    # once
#   NODES=3 NODE_RANK=0 MASTER=node-1 examples/launch/python-torchrun.sh train.py [ARGUMENT ...]
#
# The shared folder holds the membership, so the job survives the loss of node 0. Each torchrun
# starts one process, because it stops all of its processes when one fails.
shared="cluster.membership_dir=$PWD/.hemiola cluster.secret_file=$PWD/secret"
export HEMIOLA_SETTINGS="$shared $HEMIOLA_SETTINGS"
# Results are only the same bit by bit if all nodes compute with the same number of threads.
export OMP_NUM_THREADS="${OMP_NUM_THREADS:-1}"
exec torchrun --nnodes "${NODES:?}" --node_rank "${NODE_RANK:?}" --nproc_per_node 1 \
  --master_addr "${MASTER:?}" --master_port "${PORT:-29500}" "$@"
