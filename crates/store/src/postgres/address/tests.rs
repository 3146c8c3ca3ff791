//! What a text and its variables mean. `tests/cluster/test_database_address.py` compares connections with those of `psql`.

use tokio_postgres::config::SslMode;

use super::*;

/// `variables` is as `A=1 B=2`.
fn read(text: &str, variables: &str) -> Result<PostgresAddress, String> {
    let pairs: Vec<_> = variables.split(' ').filter_map(|pair| pair.split_once('=')).collect();
    let variable = |name: &str| Some(pairs.iter().find(|pair| pair.0 == name)?.1.to_owned());
    PostgresAddress::read(text, &variable, None).map_err(|error| error.to_string())
}

#[test]
fn each_form_names_its_database_without_the_password() {
    for (text, shown) in [
        ("postgres://me:secret@db/app", "me@db:5432/app"),
        ("postgresql://a:1,b:2/app?password=secret&schema=x", "a:1,b:2/app?schema=x"),
        ("postgres://db/app?user=me@x&password=s@cret", "me@x@db:5432/app"),
        ("postgres://me:a/b#c@[::1]/app?sslmode=verify-full", "me@[::1]:5432/app"),
        ("postgres:///app?host=a,b&port=1,2", "a:1,b:2/app"),
        ("postgres:///app?host=a&port=1&host=b&port=2", "a:1,b:2/app"),
        ("postgres://a,b/app?port=7", "a:7,b:7/app"),
        ("postgres://:7/app?host=/sockets", "%2Fsockets:7/app"),
        ("postgres://a:7/app?host=b", "a:7,b:7/app"),
        ("postgres://%2Fsockets/a%20b", "%2Fsockets:5432/a b"),
        ("hostaddr=10.0.0.1,::1 port=7", "10.0.0.1:7,[::1]:7/"),
        (r"host = db password='a\' secret' user=me dbname=a\ b", "me@db:5432/a b"),
        ("\u{feff} \"postgres://db/app\"\r\n", "db:5432/app"),
        ("psql 'POSTGRESQL://db/app?sslMode=Require&amp;port=7'", "db:7/app"),
        ("postgresql+psycopg://db/app", "db:5432/app"),
        ("jdbc:postgresql://db/app?user=me&ApplicationName=x&prepareThreshold=0", "me@db:5432/app"),
    ] {
        assert_eq!(format!("{:?}", read(text, "").unwrap()), format!("postgres://{shown}"));
    }
}

#[test]
fn a_mistake_is_named_without_the_password() {
    for (text, words) in [
        ("mysql://me:secret@db/app", "postgres://USER@HOST"),
        ("me:secret@db/app", "postgres://USER@HOST"),
        ("me:secret@db/app?sslmode=require", "postgres://USER@HOST"),
        ("DATABASE_URL=postgres://me:secret@db/app", "nothing around it"),
        ("postgres://me:a@secret@db/app", "%40"),
        ("postgres://me:1?secret@db/app?sslmode=require", "%3F"),
        ("postgres://me:1?secret=1@db/app", "%3F"),
        ("postgres://db/app?password=a&secret=1", "%26"),
        ("postgres://me:secret/app", "port"),
        ("postgres://db/app&password=secret", "separate parameters"),
        ("postgres://me:secret@::1/app", "brackets"),
        ("postgres://me:secret@:1/app", "no host"),
        ("postgres://me:secret@a,b,c/app?port=1,2", "each of 3 hosts"),
        ("host=db password=a secret", "key='a b'"),
        ("host=db password=a secret=1", "key='a b'"),
        ("host=db password='secret", "key='a b'"),
        ("host=db user= password=secret", "separate parameters"),
        ("Host=db;Username=me;Password=secret", "separate parameters"),
        ("host=me:secret@db", "only a name"),
        ("host=db dbname=postgres://me:secret@db", "separate parameters"),
    ] {
        let error = read(text, "").unwrap_err();
        assert!(error.contains(words) && !error.contains("secret"), "{text}: {error}");
    }
}

#[test]
fn a_parameter_that_cannot_be_obeyed_is_refused_with_advice() {
    for (query, words) in [
        ("colour=red", "colour"),
        ("sslmode=yes", "sslmode is one of"),
        ("sslmode=", "sslmode is one of"),
        ("sslmode=verify-ca", "sslrootcert"),
        ("sslrootcert=system&sslmode=require", "verify-full"),
        ("sslcert=ca.pem", "sslrootcert"),
        ("sslnegotiation=direct", "sslmode=require"),
        ("ssl_max_protocol_version=TLSv1.1", "TLSv1.2"),
        ("schema=a%22b", "schema"),
        ("currentSchema=x", "?schema=NAME"),
        ("options=-csearch_path%3Dx", "?schema=NAME"),
        ("connect_timeout=5s", "without a unit"),
        ("connection_limit=0", "connection_limit is a number from 1"),
        ("gssencmode=require", "sslmode=verify-full"),
        ("require_auth=scram-sha-256", "channel_binding=require"),
        ("require_auth=!password", "channel_binding=require"),
        ("require_auth=md5&channel_binding=require", "only scram-sha-256"),
        ("sslcertmode=require", "clientcert"),
        ("sslcrldir=/lists", "sslcrl"),
        ("host=/sockets&requirepeer=postgres", "folder"),
        ("replication=database", "remove it"),
        ("min_protocol_version=3.2", "3.0"),
        ("oauth_issuer=x", "password_file"),
        ("scram_client_key=secret", "password"),
    ] {
        let error = read(&format!("postgres://me:secret@db/app?{query}"), "").unwrap_err();
        assert!(error.contains(words) && !error.contains("secret"), "{query}: {error}");
    }
}

#[test]
fn no_way_to_ask_for_tls_is_ignored() {
    for (query, variables) in [
        ("ssl=true", ""),
        ("ssl", ""),
        ("ssl=verify-full", ""),
        ("requiressl=1", ""),
        ("ssl=true&sslmode=disable", ""),
        ("sslmode=require&ssl=false", ""),
        ("sslmode=no-verify", ""),
        ("sslaccept=strict", ""),
        ("sslrootcert=system", ""),
        ("sslmode=require", "PGSSLMODE=disable"),
        ("", "PGSSLMODE=require"),
        ("", "PGREQUIRESSL=1"),
        ("", "PGSSLROOTCERT=system"),
    ] {
        let address = read(&format!("postgres://db/app?{query}"), variables).unwrap();
        assert_eq!(address.hosts[0].get_ssl_mode(), SslMode::Require, "{query} {variables}");
    }
}

#[test]
fn variables_never_lead_a_url_with_a_host_to_another_database() {
    let variables = "PGHOST=other PGHOSTADDR=10.0.0.1 PGPORT=7 PGUSER=you PGDATABASE=yours \
        PGOPTIONS=-cwork_mem=1MB PGPASSWORD=secret PGSSLMODE= PGSERVICEFILE=/none";
    let kept = read("postgres://db", &format!("{variables} PGSERVICE=none")).unwrap();
    assert_eq!(kept.hosts, read("postgres://db?password=secret", "").unwrap().hosts);
    let named = kept.warnings().iter().filter_map(|warning| warning.split([' ', ':']).next());
    let all = ["PGSERVICE", "PGDATABASE", "PGHOSTADDR", "PGOPTIONS", "PGPORT", "PGUSER"];
    assert_eq!(Vec::from_iter(named), all);
    assert!(read("postgres://me@db/app", "PGPORT=5432 PGUSER=you").unwrap().warnings().is_empty());

    for (text, shown) in [("postgres://", "other:7/yours"), ("host=db dbname=app", "db:7/app")] {
        let address = read(text, variables).unwrap();
        assert_eq!(address.to_string(), format!("postgres://you@{shown}"));
        assert!(address.warnings().is_empty());
    }
}

#[test]
fn a_variable_for_tls_that_cannot_apply_gets_a_warning() {
    for (query, variables, warnings, is_usable) in [
        ("", "PGSSLROOTCERT=/none", 1, true),
        ("sslmode=require", "PGSSLROOTCERT=/none PGSSLCRL=/none", 2, true),
        ("sslmode=disable", "PGSSLROOTCERT=system", 1, true),
        ("sslmode=verify-full", "PGSSLROOTCERT=/none", 0, false),
        ("sslrootcert=/none", "", 0, false),
    ] {
        let address = read(&format!("postgres://db/app?{query}"), variables).unwrap();
        let found = (address.warnings().len(), address.tls.connector().is_ok());
        assert_eq!(found, (warnings, is_usable), "{query} {variables}");
    }
}

#[test]
fn the_pool_takes_the_words_of_other_drivers() {
    for (query, pool) in [
        ("", (9, 5, None)),
        ("pool_size=4&pool_idle=60&pool_mode=session", (4, 60, Some(false))),
        ("pgbouncer=true&connection_limit=1&pool_timeout=0", (1, 5, Some(true))),
        ("pgbouncer=false", (9, 5, None)),
    ] {
        let address = read(&format!("postgres://db/app?{query}"), "").unwrap();
        assert_eq!((address.pool_size, address.pool_idle.as_secs(), address.is_pooled), pool);
    }
}
