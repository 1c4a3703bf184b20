# shellcheck shell=bash
sql() { mariadb --no-defaults -h sql.mariadb-galera.internal -u zabbix -psecret --ssl-ca ca.pem --ssl-verify-server-cert zabbix "$@"; }
zcat /usr/share/zabbix-server-mysql/{schema,images,data}.sql.gz | sql

cat settings.ini - >server.conf <<CONF
AllowRoot=1
LogFile=$PWD/server.log
PidFile=$PWD/server.pid
SocketDir=/tmp
CONF
timeout 300 zabbix_server --foreground --config server.conf &
trap 'tail -n 20 server.log; kill $!; wait' EXIT
# The server monitors itself.
until [ "$(sql -Nse 'SELECT COUNT(*) FROM history')" != 0 ]; do
  kill -0 $!
  sleep 2
done
if grep 'query failed' server.log; then exit 1; fi
