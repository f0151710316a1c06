#!/bin/sh
# Runs the tests of the Python package that need PyTorch, its frameworks or an S3 server. These take
# minutes to install, so they have an environment of their own, which is filled while other tests
# run. It also sees the environment of scripts/wheel.sh, which has the installed wheel.
#
#   scripts/torch_tests.sh FOLDER --install    makes the environment in that build folder
#   scripts/torch_tests.sh FOLDER ARG...       runs pytest there, after `scripts/wheel.sh FOLDER`
set -eu
cd "$(dirname "$0")/.."
work="$(realpath "${1:?usage: torch_tests.sh FOLDER (--install | ARGUMENTS OF PYTEST)}")/wheel"
shift
export PATH="$work/torch/bin:$work/tools/bin:$PATH" PIP_DISABLE_PIP_VERSION_CHECK=1
unset PYTHONDONTWRITEBYTECODE  # each process would compile PyTorch anew
export OMP_NUM_THREADS=1

if [ "${1:-}" = --install ]; then
  # The installer must not rely on an environment that is being changed.
  rm -f "$work"/torch/lib/*/site-packages/tools.pth
  scripts/install_requirements.sh "$work/torch" python/tests/requirements-torch.txt
  packages="$(python -c 'import sysconfig; print(sysconfig.get_path("purelib"))')"
  echo "$work/tools/${packages#"$work/torch/"}" >"$packages/tools.pth"
  exit
fi
exec "$work/torch/bin/python" -m pytest -q "$@"
