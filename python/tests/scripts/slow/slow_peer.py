"""Slows peer b of the self-test until its restart, as other work on the machine would."""

import sys
import time

import starling

push = starling.Mesh.push


def slow_push(*arguments, **options):
    time.sleep(0.015)
    return push(*arguments, **options)


if {"b", "first"} <= set(sys.argv):
    starling.Mesh.push = slow_push
