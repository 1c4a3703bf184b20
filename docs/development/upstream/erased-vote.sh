#!/bin/bash
# A vote that is delivered during a state exchange is erased, and the members wait for it forever.
# shellcheck source-path=SCRIPTDIR
. "$(dirname "$0")/cluster.sh"
start_cluster 3
sql 1 'CREATE TABLE test.t (id INT PRIMARY KEY, v INT); INSERT INTO test.t VALUES (1, 0), (2, 0)'
has_session() { sql "$1" 'SHOW PROCESSLIST' | grep "$2"; }

# Table locks hold a statement that will fail on every member.
for n in 1 2 3; do
  sql $n 'SET GLOBAL wsrep_ignore_apply_errors = 0'
  wait_for causal_read $n 'SELECT * FROM test.t'
  (sql $n 'LOCK TABLES test.t READ; DO SLEEP(60)' &>/dev/null &)
  wait_for has_session $n SLEEP
done
sql 1 'ALTER TABLE test.t ADD UNIQUE (v)' &>result &
for n in 1 2 3; do wait_for has_session $n 'metadata lock'; done

# The member with the lowest index starts the exchange. The other must vote after the new view is installed, and before it
# has noticed that. To widen that window, a FIFO blocks it while it saves the view, as a slow disk would.
voter=$(($(status 1 local_index) > $(status 2 local_index) ? 1 : 2))
saves=$(grep -c 'save pc into disk' $voter.log)
has_saved() { (($(grep -c 'save pc into disk' $voter.log) > saves)); }
holders=([1]=$(has_session 1 SLEEP | cut -f1) [2]=$(has_session 2 SLEEP | cut -f1))
mkfifo -m 666 $voter/gvwstate.dat.tmp
crash 3
wait_for has_saved
for n in 1 2; do sql $n "KILL ${holders[n]}"; done
sleep 2
mv $voter/gvwstate.dat.tmp fifo && timeout 10 cat fifo >/dev/null

sleep 15
[ ! -s result ] || fail "the statement has ended: $(tail -n 1 result)"
grep -o 'Member . *(.*) initiates vote\|^  .*/2$\|Waiting for more votes.' 1.log | sed 's/(.*)//'
for n in 1 2; do echo "member $n: $(status $n cluster_status), $(status $n local_state_comment)"; done
echo 'REPRODUCED: both members have voted, and the statement still waits'
