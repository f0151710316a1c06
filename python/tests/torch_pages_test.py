"""Runs the documents whose code needs PyTorch, as they are written."""

import pages_test
import pytest
from hemiola._exit import end_open_run


@pytest.mark.parametrize("page", pages_test.TORCH_PAGES, ids=lambda page: page.stem)
def test_the_page_runs(page):
    pages_test.test_the_page_runs(page)
    end_open_run()  # as the end of a script would
