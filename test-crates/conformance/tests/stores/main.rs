//! What every store must do: the same cases run on each of them. Then they do the same random work and must agree. The
//! rest is what only happens to a file, or only to a database on a network.

#![allow(clippy::unwrap_used, clippy::expect_used)]

mod audit;
mod cassandra;
mod closed_runs;
mod commits;
mod compare;
mod damage;
mod epochs;
mod examine;
mod expiry;
mod files;
mod filters;
mod lists;
mod owned_rows;
mod packs;
mod postgres;
mod primary;
mod reads;
mod redo;
mod registry;
mod sites;
mod sqlite;
mod support;
mod texts;
mod usage;
#[path = "../../../../crates/store/examples/shared/wait.rs"]
mod wait;

/// Runs each case against a new store of each kind.
macro_rules! suite {
    ($($module:ident: $($case:ident),+;)+) => {
        mod in_memory {
            $($(#[test] fn $case() {
                crate::$module::$case(&store::MemoryStore::new());
            })+)+
        }
        mod on_simulated_tables {
            $($(#[test] fn $case() {
                let tables = crate::cassandra::simulated_tables();
                crate::$module::$case(&crate::cassandra::open(&tables, cassandra::Tuning::tiny()));
            })+)+
        }
        mod on_replicas {
            use crate::cassandra::{eager, open, with_real_tables};
            $($(#[test] #[ignore = "needs Cassandra"] fn $case() {
                with_real_tables(|tables| crate::$module::$case(&open(&tables, eager())));
            })+)+
        }
        mod in_postgres {
            $($(#[test] #[ignore = "needs PostgreSQL"] fn $case() {
                crate::$module::$case(&crate::postgres::new_store());
            })+)+
        }
        mod in_sqlite {
            $($(#[test] fn $case() {
                let folder = crate::support::Folder::new();
                crate::$module::$case(&folder.open());
            })+)+
        }
        mod in_sqlite_with_redo {
            $($(#[test] fn $case() {
                let folder = crate::support::Folder::new();
                crate::$module::$case(&folder.open_with_redo());
            })+)+
        }
    };
}

include!("cases.rs");

/// These count the bytes of closed runs in the database.
mod measured {
    suite! {
        usage:
            a_small_store_is_measured_whole,
            a_large_store_is_measured_by_a_sample;
    }
}

/// Here, closed runs stay in the database.
fn after_closing(_: &support::Shard<'_>, _: &[store::ExecutionKey]) {}
