"""The code for each training framework. The public modules of the same names have their callbacks.

starling run imports accelerate and the modules named auto while their library is still being imported. They therefore
import PyTorch and the callbacks only inside their wrappers.
"""
