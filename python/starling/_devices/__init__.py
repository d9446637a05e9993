"""Work with accelerators, whose kernels run after the calls that launch them have returned."""
