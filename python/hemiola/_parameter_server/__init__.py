"""Tables for Python scripts. docs/python/tables.md is the guide."""
