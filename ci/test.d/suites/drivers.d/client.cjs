const fs = require('node:fs');
const readline = require('node:readline');
const mysql = require('mysql2/promise');

// EXAMPLE

readline.createInterface({ input: process.stdin }).on('line', async (statement) => {
  let connection;
  try {
    connection = await begin();
    await connection.query({ sql: statement, timeout: 15000 });
    process.stdout.write('committing ');
    await connection.query({ sql: 'COMMIT', timeout: 15000 });
    connection.release();
    console.log('ok');
  } catch (error) {
    connection?.destroy();
    console.log(isDisconnect(error) ? 'disconnect' : String(error.errno), error.message);
  }
}).on('close', () => pool.end());
