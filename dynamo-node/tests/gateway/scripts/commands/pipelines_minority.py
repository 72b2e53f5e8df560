"""Node 1 is alone, after `pipelines.py`. Each pipelined command needs the quorum that it would need by itself."""

from common import port, same
from oracle import Link

ONE_REPLICA, READS_ALL = 2, 4


def ask(database: int, pipeline: str) -> list[object]:
    replies = Link(port("redis", 1), 2, database).ask(*[command.split() for command in pipeline.split(";")])
    return ["no quorum" if kind == "-" and "[quorum-not-met]" in content else content for kind, content in replies]


same(ask(ONE_REPLICA, "HSET h a 1; EXPIRE h 900; HINCRBY h a 1; HSET h b 1; HGET h a"), ["1", "1", "no quorum", "1", b"1"])
same(ask(ONE_REPLICA, "SET s 1; INCR s; EXPIRE s 900; DEL s"), ["OK", "2", "1", "1"])
same(ask(READS_ALL, "SADD s a; SCARD s"), ["1", "no quorum"])
