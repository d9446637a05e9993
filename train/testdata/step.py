"""The baseline of BenchmarkStep: for each line of input, take that many steps and print the seconds they took.

Arguments: the batch size, the fraction of inputs that are zero, and the widths of the layers.
"""

import sys
import time

import torch

torch.set_num_threads(1)
batch, zeros, widths = int(sys.argv[1]), float(sys.argv[2]), [int(width) for width in sys.argv[3:]]
layers = []
for inputs, outputs in zip(widths, widths[1:]):
    layers += [torch.nn.Linear(inputs, outputs), torch.nn.ReLU()]
model = torch.nn.Sequential(*layers[:-1])
optimizer = torch.optim.SGD(model.parameters(), lr=0.001)
x = (torch.rand(500, widths[0]) - zeros).clamp(min=0)
y = torch.randint(10, (500,))

for line in sys.stdin:
    start = time.perf_counter()
    for _ in range(int(line)):
        rows = torch.randint(500, (batch,))
        optimizer.zero_grad(set_to_none=True)
        torch.nn.functional.cross_entropy(model(x.index_select(0, rows)), y.index_select(0, rows)).backward()
        optimizer.step()
    print(time.perf_counter() - start, flush=True)
