"""synod-sqlite with the dumps of later versions of SQLite."""

import contextlib
import math
import os
import sqlite3
import subprocess

from cluster import BIN

DUMP_OF_3_53 = r"""/* WARNING: Script requires that SQLITE_DBCONFIG_DEFENSIVE be disabled */
PRAGMA foreign_keys=OFF;
BEGIN TRANSACTION;
CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT, a);
INSERT INTO t VALUES(1,unistr('x\u000ait''s \\ \u000d\u0009;'));
INSERT INTO t VALUES(2,Inf);
INSERT INTO t VALUES(3,-Inf);
ANALYZE sqlite_schema;
INSERT INTO sqlite_stat1 VALUES('t','i','3 1');
ANALYZE sqlite_schema;
INSERT INTO sqlite_stat4 VALUES('t','i','1 1','0 0','0 0',x'030701fff000000000000003');
PRAGMA writable_schema=ON;
CREATE TABLE IF NOT EXISTS sqlite_sequence(name,seq);
DELETE FROM sqlite_sequence;
INSERT INTO sqlite_sequence VALUES('t',14);
CREATE INDEX i ON t(a);
PRAGMA writable_schema=OFF;
COMMIT;
"""


def convert(*arguments):
    return subprocess.run([os.path.join(BIN, "synod-sqlite"), *arguments], capture_output=True, text=True, timeout=60)


def test_a_dump_of_sqlite_3_53_converts_whole(tmp_path):
    (tmp_path / "app.sql").write_text(DUMP_OF_3_53)
    assert convert("to-backup", tmp_path / "app.sql", "ledger", tmp_path / "backup").stderr == ""
    assert convert("to-database", tmp_path / "backup", tmp_path / "out.db").stderr == ""
    with contextlib.closing(sqlite3.connect(tmp_path / "out.db")) as file:
        assert file.execute("SELECT a FROM t ORDER BY id").fetchall() == [("x\nit's \\ \r\t;",), (math.inf,), (-math.inf,)]
        assert file.execute("SELECT * FROM sqlite_sequence, sqlite_stat1").fetchall() == [("t", 14, "t", "i", "3 1")]


def test_a_search_that_would_overflow_the_stack_fails_the_conversion(tmp_path):
    search = "SELECT * FROM docs('tea' || replace(hex(zeroblob(200000)), '00', ' NOT b'));\n"
    (tmp_path / "app.sql").write_text("CREATE VIRTUAL TABLE docs USING fts5(a);\n" + search)
    done = convert("to-backup", tmp_path / "app.sql", "ledger", tmp_path / "backup")
    assert done.returncode == 1 and "line 2: " in done.stderr and "could overflow the stack" in done.stderr
