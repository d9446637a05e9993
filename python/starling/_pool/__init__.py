"""Lets neighbours compute the layers that this peer lacks, and computes its resident layers for them.

docs/reference/POOLING.md describes the behaviour. The modules build on one another in this order:

- layers lists the layers and watches their state, messages has the encoding, and calls computes a range of layers.
- returns codes the gradients of an adapter, and stage answers the requests of neighbours.
- errands asks neighbours, with their backups, and trials compares their results with this peer's.
- graph puts an errand into autograd's graph, and routing intercepts the model's calls of its layers.
- pool takes the route from the agent, and measures the time.
"""
