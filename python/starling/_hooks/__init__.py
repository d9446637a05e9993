"""Every patch and inspection of the interpreter and of the libraries that a script uses."""
