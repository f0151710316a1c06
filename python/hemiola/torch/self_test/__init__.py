"""The command `python -m hemiola.torch.self_test`."""
