#!/bin/sh
# Installs what is missing, builds the program, and trains knowledge graph embeddings of WordNet on
# three local nodes, of which one is slowed down and another is killed. Then it queries the model
# and prints the path of the run's report. Arguments go to `hemiola train`.
set -eu
cd "$(dirname "$0")/.."
begin="$(date +%s)"
stage() { echo "[$(($(date +%s) - begin)) s] $*"; }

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
