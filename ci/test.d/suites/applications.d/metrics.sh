# shellcheck shell=bash
printf '[client]\nhost=sql.mariadb-galera.internal\nuser=metrics\npassword=secret\nssl-ca=ca.pem\n' >client.cnf
mariadb-dump --defaults-file=client.cnf --user=dump --single-transaction --databases reports django >dump.sql
grep -q 'VIEW .answer' dump.sql

prometheus-mysqld-exporter --config.my-cnf=client.cnf --web.listen-address=127.0.0.1:9104 &
trap 'kill $!' EXIT
curl --silent --retry 30 --retry-connrefused --retry-delay 1 --output metrics 127.0.0.1:9104/metrics
grep -x 'mysql_up 1' metrics
grep -x 'mysql_exporter_last_scrape_error 0' metrics
