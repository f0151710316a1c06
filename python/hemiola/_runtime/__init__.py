"""The core: hemiola.join(), Run and its tables, on NumPy arrays."""
