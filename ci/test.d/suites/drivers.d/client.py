import os
import sys

import sqlalchemy

# EXAMPLE

for statement in sys.stdin:
    try:
        with pool.begin() as connection:
            connection.exec_driver_sql(statement)
            print("committing", end=" ")
        print("ok", flush=True)
    except sqlalchemy.exc.DBAPIError as error:
        print("disconnect" if is_disconnect(error) else error.orig.args[0], error.orig, flush=True)
