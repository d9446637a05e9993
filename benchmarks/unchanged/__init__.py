"""Runs the commands of seven frameworks without edits. The scripts here do not import Starling."""
