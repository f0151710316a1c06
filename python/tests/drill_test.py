import subprocess
import sys

import drill
import pytest


@pytest.mark.parametrize("mode", ["exact_steps", "exact_table"])
def test_every_kind_of_fault_costs_only_its_node(mode):
    if subprocess.run(["unshare", "-rm", "mount", "-t", "tmpfs", "none", "."]).returncode != 0:
        pytest.skip("this machine does not allow mount namespaces")
    subprocess.run(["unshare", "-rm", sys.executable, drill.__file__, mode], check=True)
