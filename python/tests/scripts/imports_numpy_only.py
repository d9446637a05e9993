"""Imports the package and a few paths of earlier releases, and fails if that has imported PyTorch."""

import sys

import starling.archive
from starling import randomness
from starling.stopping import Stopped

assert starling.watch.sample and randomness.Generators and Stopped
assert "torch" not in sys.modules
