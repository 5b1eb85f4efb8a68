import contextlib
import sys
import time
import traceback


def serve(pass_through):
    """Prints the result of `pass_through` for each line of the input. Retries after an error or a wrong result."""
    for word in map(str.strip, sys.stdin):
        while True:
            try:
                with contextlib.redirect_stdout(sys.stderr):
                    if pass_through(word) == word:
                        break
            except Exception:
                traceback.print_exc()
            time.sleep(0.1)
        print(word, flush=True)
