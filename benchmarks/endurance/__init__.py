"""Memory and loss during a long run."""
