//! Runs a PostgreSQL for tests that are not written in Rust. It prints the URL, and ends when its input is closed.

use std::io::{self, Write as _};

fn main() -> io::Result<()> {
    let postgres = steadfast_test_postgres::Postgres::start();
    writeln!(io::stdout(), "{}", postgres.url())?;
    io::copy(&mut io::stdin(), &mut io::sink()).map(drop)
}
