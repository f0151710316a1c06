"""Tables for Python scripts. docs/python/tables.md is the guide.

    declarations.py   initial values and row optimizers
    table.py          Table and KeySampler, as in include/hemiola/table.h
    arrays.py         turns what a script passes into the arrays that the engine takes
    saved.py          reads a table of a saved model without a job
    model_writer.py   writes pretrained vectors as a saved model, from which a job can start
"""
