"""Stands in for an optional Python package until a test declares it."""

raise SystemExit(f"the Python package {__name__} is optional: name it in a Lab::require probe first")
