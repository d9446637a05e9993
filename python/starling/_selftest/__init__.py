"""The work of starling selftest, which runs this package with python -m."""
