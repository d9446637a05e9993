"""State that a script can register."""


class Optimizer(dict):
    state_dict, load_state_dict = dict.copy, dict.update
