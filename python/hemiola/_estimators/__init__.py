"""The built-in models as estimators in the style of scikit-learn, and their input."""
