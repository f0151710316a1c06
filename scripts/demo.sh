#!/bin/sh
# Installs what is missing, builds the program, and trains knowledge graph embeddings of WordNet on
# three local nodes, of which one is slowed down and another is killed. Then it queries the model
# and prints the path of the run's report. Arguments go to `hemiola train`.
#
# With --pytorch it trains a transformer instead, alone and on three such nodes, and fails unless
# the weights are identical. Further arguments go to examples/pytorch/transformer.py.
set -eu
cd "$(dirname "$0")/.."
begin="$(date +%s)"
stage() { echo "[$(($(date +%s) - begin)) s] $*"; }

if [ "${1:-}" = --pytorch ]; then
  shift
  stage "1/3 compile Hemiola, and install it with PyTorch (several GB) in build/env/demo"
  scripts/wheel.sh demo
  # PyTorch's rounding depends on the number of threads.
  export PATH="$PWD/build/env/demo/bin:$PATH" OMP_NUM_THREADS=1
  set -- "$PWD/examples/pytorch/transformer.py" --limit 2560 "$@"
  mkdir -p runs/pytorch-demo
  cd runs/pytorch-demo
  stage "2/3 train alone"
  python "$@"
  mv transformer.safetensors alone.safetensors
  stage "3/3 train on three nodes: node 2 is four times slower, and node 1 is killed after 3 s"
  hemiola run -n 3 --slow-node 2:4x --kill 1:3s python "$@"
  mv transformer.safetensors three-nodes.safetensors
  echo
  sha256sum alone.safetensors three-nodes.safetensors
  cmp alone.safetensors three-nodes.safetensors
  stage "done: the weights are identical; open the report in a browser:"
  realpath runs/transformer/latest/report.html
  exit
fi

stage "1/4 install missing packages"
scripts/setup.sh
stage "2/4 compile the program"
scripts/build.sh hemiola
stage "3/4 make a knowledge graph of WordNet"
build/hemiola data wordnet --out runs/wordnet
stage "4/4 train on three nodes: node 2 is four times slower, and node 1 is killed after 3 s"
build/hemiola train examples/wordnet.toml job.name=demo --nodes 3 --slow-node 2:4x --kill 1:3s "$@"

# The run is in the folder that --out names, if the arguments have that option.
run=runs/demo/latest
previous=
for argument; do
  [ "$previous" != --out ] || run="$argument"
  case "$argument" in --out=*) run="${argument#--out=}" ;; esac
  previous="$argument"
done
run="$(cd "$run" && pwd -P)"

# Facts that were kept for testing: the model has not seen them.
ask() {
  echo
  echo "$1 $2 ..."
  build/hemiola predict "$run" --head "$1" --relation "$2" --top 3
}
ask everest.n.01 instance_hypernym
ask kenya.n.01 instance_hypernym
ask passport.n.02 synset_domain_topic_of
echo
stage "done; open the report in a browser:"
echo "$run/report.html"
