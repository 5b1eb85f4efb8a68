"""Lets the tests of this folder import the helpers of the end-to-end tests."""

import os
import sys

sys.dont_write_bytecode = True
sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "../end_to_end"))
