#!/bin/bash
# An ALTER TABLE that exceeds max_statement_time fails on one member only, and later rows land in the wrong columns.
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/cluster.sh"
start_cluster 2
sql 1 'CREATE TABLE t (id INT PRIMARY KEY, price INT); INSERT INTO t SELECT seq, 10 FROM seq_1_to_100000' --database=test
sql 1 'SET max_statement_time = 0.05; ALTER TABLE test.t ADD discount INT AFTER id, ALGORITHM=COPY' 2>&1 | tail -n 1
sql 1 'INSERT INTO test.t (id, price) VALUES (0, 999)'
price() { causal_read "$1" 'SELECT price FROM test.t WHERE id = 0'; }
for n in 1 2; do echo "member $n: price = $(price $n), $(status $n local_state_comment)"; done
[[ $(price 1) = 999 && $(price 2) = NULL ]] || fail 'the members agree'
echo 'REPRODUCED: the members store different rows'
