<?php
// EXAMPLE

while (($statement = fgets(STDIN)) !== false) {
    try {
        $connection = $connect();
        $connection->beginTransaction();
        $connection->query($statement)->closeCursor();
        echo 'committing ';
        $connection->commit();
        echo "ok\n";
    } catch (PDOException $error) {
        $kind = $isDisconnect($error) ? 'disconnect' : $error->errorInfo[1];
        echo strtr("$kind {$error->getMessage()} {$error->getPrevious()?->getMessage()}", "\n", ' '), "\n";
    }
    $connection = null;
}
