"""Prints the figures, and writes each to a file at once, so that an interrupted run keeps them."""

from pathlib import Path


class Report:
    """The output of the benchmark, with RESULT lines as CONTRIBUTING.md describes them."""

    def __init__(self, path: Path, has_budgets: bool) -> None:
        self.is_success = True
        self._path = path
        self._has_budgets = has_budgets
        path.parent.mkdir(exist_ok=True)
        path.write_text("")

    def log(self, text: str) -> None:
        print(text, flush=True)
        with open(self._path, "a") as file:
            print(text, file=file)

    def fail(self, text: str) -> None:
        self.is_success = False
        self.log(text)

    def result(self, name: str, value: float, unit: str, budget: str = "-") -> None:
        """Reports a figure. Its budget is `<=LIMIT`, `>=LIMIT`, or `-` for none."""
        budget = budget if self._has_budgets else "-"
        self.log(f"RESULT {name} {value:.4g} {unit} {budget}")
        if budget != "-":
            limit = float(budget[2:])
            if not (value <= limit if budget.startswith("<=") else value >= limit):
                self.fail(f"  {name} has missed its budget")
