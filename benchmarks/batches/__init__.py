"""Measures peers that share each batch."""
