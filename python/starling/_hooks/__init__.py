"""Every patch and inspection of the interpreter and of the libraries that a script uses.

These rely on details that a new version may change. Each module therefore declares a Hook for each mechanism, which
warns when the mechanism fails, and goes on with a safe default. No module here imports the rest of the package.

A new module needs a row in docs/reference/PYTHON-HOOKS.md and a test in tests/hooks, and test_structure.py checks both.
"""
