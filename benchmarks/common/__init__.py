"""The modules that several benchmarks use. They import no benchmark."""
