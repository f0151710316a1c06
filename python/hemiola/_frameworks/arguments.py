"""Lets Hugging Face's TrainingArguments say "process zero" on the writer only."""

import functools

from .._runtime import place


@functools.cache
def let_arguments_follow_writer(arguments_class: type) -> None:
    def following(stock: property) -> property:
        return property(lambda arguments: place.writes_files() and stock.__get__(arguments))

    for name in "should_save", "should_log":
        setattr(arguments_class, name, following(getattr(arguments_class, name)))
