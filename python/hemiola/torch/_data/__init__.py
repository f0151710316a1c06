"""Makes the batches of samplers and streams the same on all nodes."""
