"""Models on accelerators. Only the pinning of the engine's memory is specific to a vendor."""
