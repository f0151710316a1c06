"""Prints the figures for bench/run.py, and remembers whether a case has failed."""


class Report:
    def __init__(self) -> None:
        self.is_success = True

    def fail(self, text: str) -> None:
        self.is_success = False
        print(text)

    def result(self, name: str, value: float, unit: str) -> None:
        print(f"RESULT {name} {value:.4g} {unit}")
