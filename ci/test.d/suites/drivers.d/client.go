package main

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"time"

	"github.com/go-sql-driver/mysql"
)

func main() {
	// EXAMPLE

	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		var refused *mysql.MySQLError
		switch err := runTransaction(begin, input.Text()); {
		case err == nil:
			fmt.Println("ok")
		case isDisconnect(err):
			fmt.Println("disconnect", err)
		case errors.As(err, &refused):
			fmt.Println(refused.Number, err)
		default:
			fmt.Println("unknown", err)
		}
	}
}

func runTransaction(begin func() (*sql.Tx, error), statement string) error {
	transaction, err := begin()
	if err != nil {
		return err
	}
	defer transaction.Rollback()
	if _, err := transaction.Exec(statement); err != nil {
		return err
	}
	fmt.Print("committing ")
	return transaction.Commit()
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
