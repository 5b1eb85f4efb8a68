import pathlib
import subprocess
import sys

from celery_app import app
from common import serve

RESULT = pathlib.Path("celery-result")


@app.task(name="echo")
def echo(word):
    RESULT.write_text(word)


def pass_through(word):
    echo.delay(word)
    return RESULT.exists() and RESULT.read_text()


if sys.argv[1:] == ["worker"]:
    app.worker_main(["worker", "--pool=solo"])
else:
    subprocess.Popen([sys.executable, __file__, "worker"], stdin=subprocess.DEVNULL, stdout=sys.stderr)
    serve(pass_through)
