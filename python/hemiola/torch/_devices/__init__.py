"""Models on accelerators. Nothing here is specific to a vendor."""
