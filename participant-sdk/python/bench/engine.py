"""Measures primary-key queries outside any transaction, through an enlisted or a plain SQLAlchemy engine."""

import argparse
import json
import time

from sqlalchemy import create_engine, make_url, text


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--mode", choices=("plain", "enlisted"), required=True)
    parser.add_argument("--database", required=True, help="URL of a PostgreSQL database")
    parser.add_argument("--seconds", type=float, default=8)
    options = parser.parse_args()

    engine = create_engine(make_url(options.database).set(drivername="postgresql+psycopg"))
    if options.mode == "enlisted":
        # Import only in this mode, because the import adds a check to all engines. No coordinator has this port.
        import vow
        from vow.sqlalchemy import enlist

        enlist(vow.Client("127.0.0.1:1"), "python-engine", engine)

    with engine.begin() as connection:
        connection.execute(text("create table if not exists engine_account (id int primary key, balance int)"))
        connection.execute(text("insert into engine_account values (1, 100) on conflict do nothing"))

    # One short statement for each checkout, without the ORM, is the case in which the adapter weighs most.
    query = text("select balance from engine_account where id = :id")

    def repeat(seconds: float) -> int:
        until = time.monotonic() + seconds
        count = 0
        while time.monotonic() < until:
            with engine.connect() as connection:
                connection.execute(query, {"id": 1}).one()
            count += 1
        return count

    repeat(0.5)
    started, cpu_started = time.monotonic(), time.process_time()
    count = repeat(options.seconds)
    elapsed, cpu = time.monotonic() - started, time.process_time() - cpu_started
    print(json.dumps({"per_second": round(count / elapsed, 1), "cpu_us": round(cpu / count * 1e6, 1)}))


if __name__ == "__main__":
    main()
